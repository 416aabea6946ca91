// The controls with which a student edits an answer. The simulator decides which control each value gets.

import { button, element, update } from "./dom.js";

const BUTTONS_MAX = 5;

/** @typedef {{ node: HTMLElement, show: (field: Field) => void }} FieldControl */

/**
 * @param {Field} field
 * @param {[number, number, number]} range
 * @param {(value: string) => void} set
 * @returns {FieldControl}
 */
function slider({ label, unit }, [min, max, step], set) {
  const track = element("input", { type: "range", min: `${min}`, max: `${max}`, step: `${step}`, ariaLabel: label });
  const box = element("input", { type: "number", ariaLabel: `${label}, exact value`, placeholder: unit && "never" });
  track.oninput = () => {
    box.value = track.value;
    set(track.value + unit);
  };
  box.onchange = () => {
    // Only a time can be optional, so any other empty number returns to the slider's value.
    if (box.value || !unit) box.value = `${Math.round(Number(box.value || track.value))}`;
    set(box.value && box.value + unit);
  };
  return {
    node: element("div", { className: "slider" }, track, box, element("span", {}, unit)),
    show({ number }) {
      track.value = `${number ?? max}`;
      if (box !== document.activeElement || !box.value) box.value = `${number ?? ""}`;
    },
  };
}

/**
 * @param {Field} field
 * @param {(value: string) => void} set
 * @returns {FieldControl}
 */
function control(field, set) {
  const { label: ariaLabel, options, descriptions, range } = field;
  if (range) return slider(field, range, set);
  if (options.length > 0 && (options.length <= BUTTONS_MAX || descriptions.length > 0)) {
    const buttons = options.map((option, index) => button(descriptions[index] ?? (option || "none"), () => set(option)));
    return {
      node: element("div", { className: "options", role: "group", ariaLabel }, ...buttons),
      show: ({ value }) => buttons.forEach((it, index) => (it.ariaPressed = `${options[index] === value}`)),
    };
  }
  const node = options.length > 0
    ? element("select", { ariaLabel }, ...options.map((option) => element("option", {}, option)))
    : element("input", { type: "text", ariaLabel, autocapitalize: "off", autocomplete: "off", spellcheck: false });
  node.onchange = () => set(node.value);
  return {
    node,
    show({ value }) {
      if (node !== document.activeElement || !node.value) node.value = value;
    },
  };
}

export class AnswerControls {
  root = element("div", { className: "answer" });
  /** @type {FieldControl[]} */
  #controls = [];
  #edit;

  /** @param {(edit: FormEdit) => void} edit */
  constructor(edit) {
    this.#edit = edit;
  }

  /** @param {AnswerForm} form */
  draw(form) {
    // The inputs stay in place while only their values change, so that a drag continues.
    const shape = form.fields.map(({ fault, label, options, range }) => [fault, label, options, range]);
    update(this.root, [shape, form.faults], () => this.#build(form));
    form.fields.forEach((field, index) => this.#controls[index]?.show(field));
  }

  /** @param {AnswerForm} form */
  #build({ fields, faults, brokers }) {
    this.#controls = fields.map((field, index) => control(field, (value) => this.#edit({ set: [index, value] })));
    /** @param {number | null} fault */
    const rows = (fault) => fields.flatMap(({ fault: own, label, key }, index) => {
      const setting = key !== label && key.includes(".") && element("small", {}, key);
      return own === fault ? [element("div", { className: "setting" }, element("span", {}, label, setting), this.#controls[index]?.node)] : [];
    });
    const groups = [...new Set(fields.flatMap(({ fault }) => fault ?? []))].map((number) => element("fieldset", {},
      element("legend", {}, `Fault ${number + 1} `, button("Remove", () => this.#edit({ "remove-fault": number }), "quiet")), ...rows(number)));
    const crashes = brokers.map((crash) => button(`Crash ${crash}`, () => this.#edit({ crash })));
    const others = faults.filter((kind) => kind !== "crash" || brokers.length === 0).map((kind) => button(kind, () => this.#edit({ "add-fault": kind })));
    const additions = element("div", { className: "options", role: "group", ariaLabel: "Add" }, ...crashes, ...others);
    const label = element("span", {}, brokers.length > 0 ? "Add a fault" : "Add an action");
    return [...rows(null), ...groups, faults.length > 0 && element("div", { className: "setting" }, label, additions)];
  }
}
