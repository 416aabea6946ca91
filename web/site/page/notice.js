// The message that floats above the page.

import { button, byId, element, fill } from "./dom.js";

const box = byId("notice");

export function clearNotice() {
  box.hidden = true;
}

/**
 * @param {string} text
 * @param {Record<string, () => unknown>} [actions] the buttons next to the text
 */
export function showNotice(text, actions = {}) {
  const buttons = Object.entries(actions).map(([label, action]) => button(label, action));
  Object.assign(box, { hidden: false, className: "" });
  fill(box, element("span", {}, text), ...buttons, button("Dismiss", clearNotice));
}

/** @param {PageError} error */
export function showError({ message, help }) {
  showNotice(help ? `${message}\n${help}` : message);
  box.className = "error";
}

/** @param {string} text */
export const isNoticeShown = (text) => !box.hidden && box.firstChild?.textContent === text;
