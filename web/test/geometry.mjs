// The functions that measure a page with its real fonts. The tests send their source to the browser.

/** Returns the overlaps, the small texts and, on a phone, the small targets and the short logs of the current step. */
export function findProblems() {
  const [problems, isPhone] = [[], innerWidth < 700];
  const visible = (selector) => [...document.querySelectorAll(selector)].filter((it) => it.checkVisibility() && !it.closest(".unseen"));
  const overlaps = (a, b) => a.left < b.right - 1 && b.left < a.right - 1 && a.top < b.bottom - 1 && b.top < a.bottom - 1;
  if (document.documentElement.scrollWidth > innerWidth) problems.push("the page scrolls sideways");
  for (const svg of visible(".stage svg")) {
    const [bounds, scale] = [svg.getBoundingClientRect(), svg.getScreenCTM().a];
    // The first group has everything that stands still. The box of a text includes the space between lines.
    const texts = [...svg.firstChild.querySelectorAll("text")].map((text) => {
      const [{ left, right, top, bottom }, size] = [text.getBoundingClientRect(), text.getAttribute("font-size") * scale];
      return { left, right, top: (top + bottom - size) / 2, bottom: (top + bottom + size) / 2, size, text: text.textContent };
    });
    const cards = [...svg.querySelectorAll(".card, .record:not(.traveling)")].map((card) => card.getBoundingClientRect());
    const contains = (card, text) => card.left <= text.left + 1 && text.right <= card.right + 1;
    for (const [index, text] of texts.entries()) {
      if (text.size < 11.95) problems.push(`"${text.text}" has ${text.size} px`);
      if (!contains(bounds, text)) problems.push(`"${text.text}" leaves the picture`);
      if (cards.some((card) => overlaps(card, text) && !contains(card, text))) problems.push(`"${text.text}" crosses a border`);
      for (const other of texts.slice(index + 1)) if (overlaps(text, other)) problems.push(`"${text.text}" overlaps "${other.text}"`);
    }
    const slots = [...svg.querySelectorAll(".slot[rx='6']")].map((slot) => slot.getAttribute("y"));
    if (isPhone && slots.some((y) => slots.filter((other) => other === y).length < 4)) problems.push("a log has fewer than four slots");
  }
  for (const element of visible("body :not(svg, svg *)")) {
    const hasText = [...element.childNodes].some((node) => node.nodeType === Node.TEXT_NODE && node.textContent.trim());
    if (hasText && parseFloat(getComputedStyle(element).fontSize) < 12) problems.push(`"${element.textContent}" is smaller than 12 px`);
  }
  for (const caption of visible(".caption")) if (caption.scrollHeight > caption.clientHeight + 1) problems.push(`"${caption.textContent}" is cut off`);
  for (const target of isPhone ? visible("button, a, input, select, summary") : []) {
    const { width, height } = target.getBoundingClientRect();
    if (Math.min(width, height) < 43.5) problems.push(`${target.ariaLabel ?? target.innerText} is ${width} by ${height} px`);
  }
  return problems;
}

/** Steps through a walkthrough, skipping its questions, and returns the distinct problems that `find` reports. */
export function sweep(find) {
  const [problems, next] = [new Set(find()), document.getElementById("next")];
  for (let left = 500; left > 0 && next.ariaDisabled !== "true"; left -= 1) {
    ([...document.querySelectorAll("#question button")].find((it) => it.checkVisibility() && it.innerText.startsWith("Skip")) ?? next).click();
    for (const problem of find()) problems.add(problem);
  }
  return [...problems];
}
