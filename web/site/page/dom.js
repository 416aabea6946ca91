// Helpers for building the page. Text from a user or a file enters the page only as text nodes, through `element`.

export const prefersStill = matchMedia("(prefers-reduced-motion: reduce)");
/** Matches if the page scrolls instead of fitting the window. The style sheet has the same condition. */
export const isStacked = matchMedia("(max-width: 1040px), (max-height: 560px)");

/**
 * @param {string} id
 * @returns {HTMLElement}
 */
export function byId(id) {
  const found = document.getElementById(id);
  if (!found) throw new Error(`The page has no element ${id}.`);
  return found;
}

/**
 * @template {keyof HTMLElementTagNameMap} Name
 * @param {Name} name
 * @param {Partial<HTMLElementTagNameMap[Name]>} [properties]
 * @param {...(Node | string | false | null | undefined)} children
 * @returns {HTMLElementTagNameMap[Name]}
 */
export function element(name, properties = {}, ...children) {
  const created = Object.assign(document.createElement(name), properties);
  fill(created, ...children);
  return created;
}

/**
 * Replaces the children of an element, and skips those that are missing.
 * @param {Element} parent
 * @param {...(Node | string | false | null | undefined)} children
 */
export function fill(parent, ...children) {
  parent.replaceChildren(...children.flatMap((child) => (child ? [child] : [])));
}

/**
 * @param {string} label
 * @param {(event: MouseEvent) => unknown} onclick
 * @param {string} [className]
 */
export const button = (label, onclick, className = "") => element("button", { type: "button", onclick, className }, label);

/**
 * @param {Anchor} anchor
 * @param {string} [className]
 */
export function link({ label, href }, className = "") {
  // A page that was passed on as a single file has no book next to it.
  const isMissing = !href.startsWith("#") && "withoutBook" in document.body.dataset;
  return element("a", { href, className, hidden: isMissing }, label);
}

/** @param {Anchor[]} anchors */
export const linkList = (anchors) => element("ul", { className: "links" }, ...anchors.map((anchor) => element("li", {}, link(anchor))));

/** @type {WeakMap<Element, string>} */
const rendered = new WeakMap();

/**
 * Replaces the children of an element if `data` has changed since the last call. The focus stays on the control at the same position.
 * @param {HTMLElement} parent
 * @param {unknown} data
 * @param {() => (Node | string | false | null | undefined)[]} children
 */
export function update(parent, data, children) {
  const key = JSON.stringify(data) ?? "";
  if (rendered.get(parent) === key) return;
  rendered.set(parent, key);
  const controls = () => /** @type {HTMLElement[]} */ ([...parent.querySelectorAll("button, a, select, input, summary")]);
  const focused = controls().findIndex((control) => control === document.activeElement);
  fill(parent, ...children());
  if (focused >= 0) (controls()[focused] ?? controls().at(-1))?.focus({ preventScroll: true });
}

/**
 * @param {Node} node
 * @param {string} text
 */
export function setText(node, text) {
  if (node.textContent !== text) node.textContent = text;
}

/**
 * Calls the function that `keys` has for a key press while `page` is visible, unless a control needs that key.
 * @param {HTMLElement} page
 * @param {Record<string, () => unknown>} keys
 */
export function onKeys(page, keys) {
  document.addEventListener("keydown", (event) => {
    const target = /** @type {Element} */ (event.target);
    if (page.hidden || event.ctrlKey || event.metaKey || event.altKey || !Object.hasOwn(keys, event.key)) return;
    if (target.closest("dialog, select, textarea, input[type=text]") || (event.key === " " && target.closest("button, summary"))) return;
    event.preventDefault();
    keys[event.key]?.();
  });
}

/** @param {PageDownload} file */
export function download({ name, text }) {
  const href = URL.createObjectURL(new Blob([text], { type: "text/plain" }));
  element("a", { href, download: name }).click();
  URL.revokeObjectURL(href);
}
