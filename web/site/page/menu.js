// The menu that opens next to an object. It describes the object and lists the actions, each with its Kafka command.

import { button, byId, element, fill } from "./dom.js";

/** @typedef {{ label: string, note?: string, command?: string, is_current?: boolean, choose: () => unknown }} Entry */

const dialog = /** @type {HTMLDialogElement} */ (byId("menu"));
const MARGIN = 8;
/** @type {HTMLElement | undefined} */
let opener;

export const isMenuOpen = () => dialog.open;
export const closeMenu = () => dialog.close();

/** @param {() => unknown} listener */
export const onMenuClosed = (listener) => dialog.addEventListener("close", listener);

/** @param {Entry} entry */
function entryButton({ label, note, command, is_current: isCurrent, choose }) {
  const created = button("", () => {
    dialog.close();
    choose();
  }, "entry");
  fill(created, element("b", {}, `${isCurrent ? "✓ " : ""}${label}`), note && " ", note && element("small", {}, note), command && element("code", {}, command));
  return created;
}

/**
 * Opens the menu next to `anchor`, to which the focus returns.
 * @param {HTMLElement} anchor
 * @param {string} title
 * @param {string[]} facts
 * @param {(Entry | HTMLElement)[]} entries
 */
export function openMenu(anchor, title, facts, entries) {
  const close = Object.assign(button("✕", closeMenu), { ariaLabel: "Close" });
  const controls = entries.map((entry) => (entry instanceof HTMLElement ? entry : entryButton(entry)));
  const header = element("header", {}, element("h2", { id: "menu-title" }, title), close);
  fill(dialog, header, facts.length > 0 && element("ul", {}, ...facts.map((fact) => element("li", {}, fact))), ...controls);
  opener = anchor;
  anchor.ariaExpanded = "true";
  if (!dialog.open) dialog.showModal();
  const [target, menu] = [anchor.getBoundingClientRect(), dialog.getBoundingClientRect()];
  const sides = [target.right + MARGIN, target.left - MARGIN - menu.width];
  const left = sides.find((x) => x >= 0 && x + menu.width <= innerWidth) ?? Math.min(target.left, innerWidth - menu.width - MARGIN);
  const top = Math.max(MARGIN, Math.min(target.top, innerHeight - menu.height - MARGIN));
  Object.assign(dialog.style, { left: `${Math.max(MARGIN, left)}px`, top: `${top}px` });
  (dialog.querySelector("input") ?? controls[0] ?? close).focus();
}

dialog.addEventListener("close", () => {
  // The event arrives late, when the next menu may already be open.
  for (const expanded of document.querySelectorAll("button[aria-expanded=true]")) if (!dialog.open || expanded !== opener) expanded.ariaExpanded = null;
  if (!dialog.open && document.activeElement === document.body) opener?.focus({ preventScroll: true });
});

dialog.addEventListener("click", ({ target, clientX: x, clientY: y }) => {
  const { left, right, top, bottom } = dialog.getBoundingClientRect();
  if (target === dialog && (x < left || x > right || y < top || y > bottom)) dialog.close();
});

dialog.addEventListener("keydown", (event) => {
  const entries = /** @type {HTMLElement[]} */ ([...dialog.querySelectorAll(".entry")]);
  const by = event.key === "ArrowDown" ? 1 : event.key === "ArrowUp" ? -1 : 0;
  if (!by) return;
  event.preventDefault();
  entries.at((entries.findIndex((entry) => entry === document.activeElement) + by) % entries.length)?.focus();
});
