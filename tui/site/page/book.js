// The script of the book's pages: the search box, the sidebar, and redirects from moved pages. `tui/site/src/site/search.rs` makes the index.
"use strict";

const RESULTS_MAX = 8;
/** Words of a question that say nothing about its subject. */
const FILLERS = new Set(("a an and are be can did do does for from get has have how i in is it its me my of on or the there this to " +
  "was what when where which who why with").split(" "));
/** Words that readers use for the same thing. The first stands for all. */
const SAME = [
  ["twice", "duplicate", "duplicated", "double"],
  ["start", "begin", "quickstart", "install", "introduction"],
  ["setting", "config", "configuration", "option", "format"],
  ["lost", "lose", "loss", "missing"],
  ["consumer", "reader"],
  ["record", "message"],
];

const bare = (word) => (word.length > 3 ? word.replace(/ies$/, "y").replace(/([^s])s$/, "$1").replace(/(...)(ing|ed|e)$/, "$1") : word);
const STANDS_FOR = new Map(SAME.flatMap((words) => words.map((word) => [bare(word), bare(words[0])])));
const stem = (word) => STANDS_FOR.get(bare(word)) ?? bare(word);
const wordsOf = (text) => text.toLowerCase().match(/[\p{L}\p{N}]+/gu) ?? [];
const stemsOf = (text) => wordsOf(text).filter((word) => !FILLERS.has(word)).map(stem);

/** Counts the words of each section, once. */
function counted(sections) {
  return sections.map((section) => {
    const words = stemsOf(section.text);
    const counts = new Map();
    words.forEach((word) => counts.set(word, (counts.get(word) ?? 0) + 1));
    return { ...section, counts, length: words.length, inPage: new Set(stemsOf(section.page)), inHeading: new Set(stemsOf(section.heading)) };
  });
}

/** The best section of each page, the best page first. BM25, and more for a word in a title. */
function search(sections, question) {
  const asked = [...new Set(stemsOf(question))];
  const usual = sections.reduce((sum, { length }) => sum + length, 0) / sections.length;
  const has = ({ counts, inPage, inHeading }, word) => counts.has(word) || inPage.has(word) || inHeading.has(word);
  const rarity = asked.map((word) => Math.log(1 + sections.length / (1 + sections.filter((section) => has(section, word)).length)));
  const score = (section) => {
    const { counts, length, inPage, inHeading, heading } = section;
    const sum = asked.reduce((sum, word, index) => {
      const count = counts.get(word) ?? 0;
      const inText = (2.2 * count) / (count + 1.2 * (0.6 + (0.4 * length) / usual));
      // A word counts for more in a short title, and the title of a page most at its top.
      const titled = (words, weight) => (words.has(word) ? weight * (0.5 + 1 / words.size) : 0);
      return sum + rarity[index] * (inText + titled(inPage, heading ? 1.2 : 2.2) + titled(inHeading, 1.2));
    }, 0);
    return sum * (asked.filter((word) => has(section, word)).length / asked.length) ** 2;
  };
  const ranked = sections.map((section) => [score(section), section]).filter(([points]) => points > 0).sort(([one], [other]) => other - one);
  const pages = new Set();
  return ranked.map(([, section]) => section).filter(({ page }) => !pages.has(page) && pages.add(page)).slice(0, RESULTS_MAX);
}

/** The sentence of a section that has most of the question. */
function excerpt({ text }, question) {
  const asked = stemsOf(question);
  const hits = (sentence) => new Set(stemsOf(sentence).filter((word) => asked.includes(word))).size;
  const best = text.split(/(?<=[.?!]) /).reduce((best, sentence) => (hits(sentence) > hits(best) ? sentence : best));
  return best.length > 200 ? `${best.slice(0, 200).replace(/ \S*$/, "")} …` : best;
}

function beginSearch(form, root) {
  const [input, status, results] = ["input", "p", "ol"].map((name) => form.querySelector(name));
  let loading;
  // Only who searches loads the index.
  const sections = () => (loading ??= new Promise((done, fail) => {
    const script = document.createElement("script");
    script.src = new URL("sections.js", root);
    script.onload = () => done(counted(window.SECTIONS));
    script.onerror = fail;
    document.head.append(script);
  }));
  const show = async () => {
    const all = await sections().catch(() => void (status.textContent = "Cannot load the search index (sections.js)."));
    if (!all) return;
    const question = input.value.trim();
    const found = search(all, question);
    status.textContent = !question ? "" : found.length ? "Press Enter to open the first result, or use ↓ and ↑ to choose another." : "No pages match your search.";
    results.replaceChildren(...found.map((section) => {
      const [item, link, text] = ["li", "a", "p"].map((name) => document.createElement(name));
      link.href = new URL(section.link, root);
      link.textContent = [section.page, section.heading].filter(Boolean).join(" › ");
      text.textContent = excerpt(section, question);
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
    const tops = headings.map((heading) => heading.getBoundingClientRect().top);
    // The last headings may never reach the top of the window. At the end of the page, mark the linked heading or the last one.
    const isAtEnd = scrollY > 0 && scrollY + innerHeight >= document.documentElement.scrollHeight - 1;
    const linked = links.findIndex((link, index) => link.hash === location.hash && tops[index] >= 0);
    const next = isAtEnd ? links.at(linked) : links[tops.findLastIndex((top) => top <= margin)];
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

const moved = document.getElementById("moved");
if (moved) location.replace(moved.hash ? moved.href : moved.href + location.hash);
else {
  beginSearch(document.getElementById("search"), document.currentScript.src);
  followReader(document.getElementById("chapters"));
}
