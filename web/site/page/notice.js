// The message that floats above the page.

import { button, byId, element, fill } from "./dom.js";

const box = byId("notice");

/**
 * The state of the box before a progress message covered it.
 * @type {{ hidden: HTMLElement["hidden"], className: string, children: Element[] } | undefined}
 */
let covered;

export function clearNotice() {
  box.hidden = true;
  covered = undefined;
}

/**
 * @param {string} text
 * @param {Record<string, () => unknown>} [actions] the buttons next to the text
 */
export function showNotice(text, actions = {}) {
  const buttons = Object.entries(actions).map(([label, action]) => button(label, action));
  Object.assign(box, { hidden: false, className: "" });
  fill(box, element("span", {}, text), ...buttons, button("Dismiss", clearNotice));
  covered = undefined;
}

/** @param {PageError} error */
export function showError({ message, help }) {
  showNotice(help ? `${message}\n${help}` : message);
  box.className = "error";
}

/**
 * Covers the current message until `endProgress`, or until another message replaces both.
 * @param {string} text
 * @param {Record<string, () => unknown>} actions
 */
export function showProgress(text, actions) {
  const earlier = covered ?? { hidden: box.hidden, className: box.className, children: [...box.children] };
  showNotice(text, actions);
  covered = earlier;
}

export function endProgress() {
  if (!covered) return;
  const { children, ...properties } = covered;
  Object.assign(box, properties).replaceChildren(...children);
  covered = undefined;
}
