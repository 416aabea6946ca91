// Keeps the user's progress, answers and sessions in the browser.
//
// Every change reads the stored value first, so that two tabs do not overwrite each other's work. A value that cannot be read is
// copied before it is replaced.

import { showError } from "./notice.js";

let hasWarned = false;

/** @param {unknown} value */
const kindOf = (value) => (Array.isArray(value) ? "array" : value === null ? "null" : typeof value);

/** @template {Record<string, unknown>} Value */
class Store {
  #key;
  #empty;
  #repair;
  /**
   * The value, if the browser stores nothing for this page.
   * @type {Value | undefined}
   */
  #unsaved;
  /**
   * Called after the user has changed the value.
   * @type {((before: Value, after: Value) => void) | undefined}
   */
  onChange;

  /**
   * @param {string} key
   * @param {Value} empty
   * @param {(value: Value) => boolean} [repair] removes the damaged parts of a value, and returns whether there were any
   */
  constructor(key, empty, repair) {
    this.#repair = repair;
    this.#key = key;
    this.#empty = empty;
  }

  /** @returns {Value} */
  read() {
    let text = null;
    try {
      text = this.#unsaved ? null : localStorage.getItem(this.#key);
      const stored = text === null ? (this.#unsaved ?? {}) : JSON.parse(text);
      const isValid = Object.entries(this.#empty).every(([name, empty]) => !(name in stored) || kindOf(stored[name]) === kindOf(empty));
      if (!isValid || kindOf(stored) !== "object") throw new TypeError("The value has an unexpected shape.");
      const value = { ...structuredClone(this.#empty), ...stored };
      if (this.#repair?.(value) && text !== null) this.#setAside(text, value);
      return value;
    } catch {
      if (text !== null) this.#setAside(text);
      return structuredClone(this.#empty);
    }
  }

  /** @param {(value: Value) => void} change */
  change(change) {
    const before = this.onChange && this.read();
    const after = this.update(change);
    if (before) this.onChange?.(before, after);
  }

  /**
   * Like `change`, for a change that was made elsewhere. Returns the new value.
   * @param {(value: Value) => void} change
   */
  update(change) {
    const value = this.read();
    change(value);
    try {
      localStorage.setItem(this.#key, JSON.stringify(value));
      this.#unsaved = undefined;
    } catch {
      this.#unsaved = value;
      if (!hasWarned) showError({ message: "This browser cannot save your work. Download what you need before you close the page." });
      hasWarned = true;
    }
    return value;
  }

  /**
   * @param {string} text
   * @param {Value} [intact] the part that remains in use
   */
  #setAside(text, intact) {
    const copy = `${this.#key}-damaged-${Date.now()}`;
    try {
      localStorage.setItem(copy, text);
      if (intact) localStorage.setItem(this.#key, JSON.stringify(intact));
      else localStorage.removeItem(this.#key);
      showError({ message: `Some stored work could not be read. It was kept in the browser's local storage as ${copy}.` });
    } catch {
      // Without room for a copy, the damaged value stays where it is.
    }
  }
}

/** The finished lessons, and the answers to the questions of each lesson. */
export const progress = new Store("tribunal-progress", {
  finished: /** @type {string[]} */ ([]),
  answers: /** @type {Record<string, Record<number, number>>} */ ({}),
  /** The link to the step of the lesson that the user has left midway. */
  latest: "",
});

/** The student's name, the answers by the names of their files, the passed exercises, and the number of hints seen for each. */
export const course = new Store("tribunal-learn", {
  name: "",
  answers: /** @type {Record<string, string>} */ ({}),
  passed: /** @type {string[]} */ ([]),
  /** The name and the answer with which each exercise in `passed` has passed, or any other was last graded. */
  graded: /** @type {Record<string, [name: string, answer: string]>} */ ({}),
  hasChosenName: false,
  hints: /** @type {Record<string, number>} */ ({}),
}, ({ answers }) => {
  const damaged = Object.keys(answers).filter((file) => typeof answers[file] !== "string");
  for (const file of damaged) delete answers[file];
  return damaged.length > 0;
});

/** The sessions of the playground by their links, with the most recently changed one last. */
export const sessions = new Store("tribunal-playground", {
  journals: /** @type {[link: string, journal: object][]} */ ([]),
  arrangement: "automatic",
});

/** The unfinished texts of the scenario editor, by the link of the run that is being edited. */
export const drafts = new Store("tribunal-drafts", { texts: /** @type {Record<string, string>} */ ({}) });

/** The changes that the program which serves the page has not stored yet, and whether it has the browser's earlier work. */
export const unsent = new Store("tribunal-unsent", { changes: /** @type {Partial<Work>[]} */ ([]), isImported: false });

/** The figures of the chapters whose questions the reader has answered or skipped. */
export const chapters = new Store("tribunal-chapters", { answered: /** @type {string[]} */ ([]) });
