// The controls with which a reader sends records and crashes brokers on the stage of a figure.

import { button, element, setText } from "./dom.js";

/** `web/site/src/chapter/actions.rs` has the same limits. */
const ACTIONS_MAX = 12;
const KEY_MAX = 10;

/**
 * @param {NonNullable<FigureView["actions"]>} offered
 * @param {(actions: FigureAction[]) => unknown} play
 */
export function actionControls({ brokers, start }, play) {
  let done = start;
  const key = element("input", { type: "text", maxLength: KEY_MAX, size: KEY_MAX, value: "Zoe", autocapitalize: "off", spellcheck: false });
  /** @param {string} name */
  const isDown = (name) => done.findLast((it) => (it.crash ?? it.restart) === name)?.crash === name;
  const send = button("Send an order", () => set([...done, { send: key.value }]));
  const faults = brokers.map((name) => button("", () => set([...done, isDown(name) ? { restart: name } : { crash: name }])));

  function label() {
    brokers.forEach((name, index) => setText(faults[index] ?? send, `${isDown(name) ? "Restart" : "Crash"} ${name}`));
    for (const it of [send, ...faults]) it.ariaDisabled = `${done.length >= ACTIONS_MAX}`;
  }

  /** @param {FigureAction[]} actions */
  function set(actions) {
    if (actions.length > ACTIONS_MAX) return;
    done = actions;
    label();
    play(done);
  }

  key.addEventListener("keydown", (event) => event.key === "Enter" && send.click());
  label();
  const controls = [element("label", {}, "Key ", key), send, ...faults, button("Start over", () => set(start), "skip")];
  return element("div", { className: "knob", role: "group", ariaLabel: "Act on the cluster" }, ...controls);
}
