// The side panel of a walkthrough: the question, the explanation and the list of steps.

import { button, byId, element, update } from "./dom.js";

/** The answer that stands for a skipped question. */
export const SKIPPED = -1;

/**
 * @param {AskedQuestion | null} question
 * @param {number | undefined} answer the index of the chosen answer
 * @param {(answer: number) => void} onAnswer
 * @param {() => void} onContinue
 */
export function drawQuestion(question, answer, onAnswer, onContinue) {
  const box = byId("question");
  box.hidden = !question;
  update(box, [question, answer], () => {
    if (!question) return [];
    const chosen = answer === undefined ? undefined : question.choices[answer];
    const choices = question.choices.map(([text, isRight], index) => {
      const mark = !chosen ? "" : isRight ? "✓ " : index === answer ? "✗ " : "";
      return Object.assign(button(`${mark}${text}`, () => onAnswer(index), chosen && isRight ? "right" : ""), { disabled: Boolean(chosen) });
    });
    const verdict = chosen && element("b", { className: chosen[1] ? "good" : "bad" }, chosen[1] ? "Correct. " : "Not quite. ");
    return [
      element("h2", {}, "Predict"),
      element("p", {}, element("b", {}, question.text)),
      element("div", { className: "buttons" }, ...choices),
      element("p", { role: "status" }, verdict, chosen && question.explanation),
      chosen ? button("Watch what happens", onContinue, "primary") : button("Skip the question", () => onAnswer(SKIPPED)),
    ];
  });
}

/** @param {[string, string][]} paragraphs */
export function drawWhy(paragraphs) {
  const paragraph = (/** @type {[string, string]} */ [label, text]) =>
    element("p", { className: label && label !== "After" ? "" : "soft" }, label && label !== "Kafka" && element("b", {}, `${label}: `), text);
  update(byId("why"), paragraphs, () => (paragraphs.length > 0 ? [element("h2", {}, "Why"), ...paragraphs.map(paragraph)] : []));
}

/**
 * @param {WalkthroughStep[]} steps the steps that may be shown
 * @param {number} current
 * @param {(index: number) => void} onSelect
 */
export function drawSteps(steps, current, onSelect) {
  const list = byId("steps");
  const rows = steps.map(({ time, panels }) => [time, panels.findLast(({ waits }) => !waits)?.caption ?? ""]);
  update(list, rows, () => rows.map(([time, caption], index) => {
    const row = button("", () => onSelect(index));
    row.append(element("time", {}, time), element("span", {}, caption));
    return element("li", {}, row);
  }));
  list.querySelectorAll("button").forEach((row, index) => {
    // The arrow keys move through the steps, so the list is a single stop for the Tab key.
    Object.assign(row, { ariaCurrent: index === current ? "step" : null, tabIndex: index === current ? 0 : -1 });
    if (index !== current) return;
    list.scrollTop = row.offsetTop - (list.clientHeight - row.offsetHeight) / 2;
    if (list.contains(document.activeElement)) row.focus({ preventScroll: true });
  });
}

/**
 * Draws a segment for each step, and each step's mark if there is room for it.
 * @param {string[]} marks
 * @param {number} current
 */
export function drawRuler(marks, current) {
  const ruler = byId("ruler");
  const width = ruler.clientWidth;
  update(ruler, [marks, width], () => {
    let free = 0;
    return marks.map((mark, index) => {
      const [start, length] = [(index * width) / marks.length, mark.length * 8];
      const fits = mark !== "" && start >= free && start + length <= width;
      if (fits) free = start + length + 4;
      return element("i", {}, fits && element("b", {}, mark));
    });
  });
  [...ruler.children].forEach((segment, index) => segment.classList.toggle("past", index <= current));
}
