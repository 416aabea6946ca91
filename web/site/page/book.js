// The script of the book's pages: the search box and the sidebar. `book-search.js` ranks the results.
"use strict";

function beginSearch(form, root) {
  const [input, status, results] = ["input", "p", "ol"].map((name) => form.querySelector(name));
  let loading;
  // Only who searches loads the index.
  const sections = () => (loading ??= new Promise((done, fail) => {
    const script = document.createElement("script");
    script.src = new URL("sections.js", root);
    script.onload = () => done(window.searchBook);
    script.onerror = fail;
    document.head.append(script);
  }));
  const show = async () => {
    const search = await sections().catch(() => void (status.textContent = "Cannot load the search index (sections.js)."));
    if (!search) return;
    const question = input.value.trim();
    const found = search(question);
    status.textContent = !question ? "" : found.length ? "Press Enter to open the first result, or use ↓ and ↑ to choose another." : "No pages match your search.";
    if (found[0]?.isGuess) status.textContent = "This message is not one of the book's known Kafka errors. These entries have similar words, but may describe other problems.";
    results.replaceChildren(...found.map((section) => {
      const [item, link, text] = ["li", "a", "p"].map((name) => document.createElement(name));
      link.href = new URL(section.link, root);
      link.textContent = [section.page, section.heading].filter(Boolean).join(" › ");
      text.textContent = section.excerpt;
      item.append(link, text);
      return item;
    }));
  };
  form.hidden = false;
  input.oninput = show;
  form.onsubmit = async (event) => {
    event.preventDefault();
    await show();
    results.querySelector("a")?.click();
  };
  form.onkeydown = (event) => {
    const stops = [input, ...results.querySelectorAll("a")];
    const by = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (by) {
      event.preventDefault();
      stops[stops.indexOf(document.activeElement) + by]?.focus();
    } else if (event.key === "Escape") {
      input.value = "";
      input.focus();
      show();
    }
  };
  document.addEventListener("keydown", (event) => {
    if (event.key !== "/" || event.target === input || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    input.focus();
  });
}

/** Marks the section that is being read in the sidebar's outline, and keeps that entry in view. */
function followReader(sidebar) {
  const page = sidebar.querySelector('[aria-current="page"]');
  const links = [...sidebar.querySelectorAll("#outline a")];
  const headings = links.map((link) => document.getElementById(link.getAttribute("href").slice(1)));
  const margin = 96;
  let marked;
  // Scroll only the sidebar. `scrollIntoView` could also move the text.
  const reveal = (link) => {
    const [outer, inner] = [sidebar, link].map((element) => element.getBoundingClientRect());
    if (inner.height === 0) return;
    sidebar.scrollTop += Math.min(inner.top - outer.top - margin, Math.max(0, inner.bottom - outer.bottom + margin));
  };
  const revealPage = () => [links.at(-1), page, marked].filter(Boolean).forEach(reveal);
  const mark = () => {
    // A section after an unanswered question is hidden, and has no position.
    const tops = headings.map((heading) => heading.getClientRects()[0]?.top ?? NaN);
    // The last headings may never reach the top of the window. At the end of the page, mark the linked heading or the last one.
    const isAtEnd = scrollY > 0 && scrollY + innerHeight >= document.documentElement.scrollHeight - 1;
    const linked = links.findIndex((link, index) => link.hash === location.hash && tops[index] >= 0);
    const next = isAtEnd ? links[linked < 0 ? tops.findLastIndex(Number.isFinite) : linked] : links[tops.findLastIndex((top) => top <= margin)];
    if (next === marked) return;
    marked?.removeAttribute("aria-current");
    marked = next;
    marked?.setAttribute("aria-current", "location");
    reveal(marked ?? page);
  };
  ["scroll", "resize", "hashchange", "load"].forEach((name) => addEventListener(name, mark, { passive: true }));
  sidebar.addEventListener("toggle", revealPage);
  links.forEach((link) => link.addEventListener("click", () => sidebar.togglePopover?.(false)));
  mark();
  revealPage();
}

// A picture within an `img` element does not learn of the reader's wish for less motion.
if (matchMedia("(prefers-reduced-motion: reduce)").matches) document.querySelectorAll("img").forEach((image) => (image.src += "#still"));

beginSearch(document.getElementById("search"), document.currentScript.src);
followReader(document.getElementById("chapters"));

// A picture that can scroll must be reachable with the keyboard.
for (const picture of document.querySelectorAll("p:has(> img)")) picture.tabIndex = 0;
