// Plays a walkthrough. The player needs no simulator, because a walkthrough contains all of its steps.

import { byId, fill, isStacked, onKeys, prefersStill, setText } from "./dom.js";
import { openMenu } from "./menu.js";
import { SKIPPED, drawQuestion, drawRuler, drawSteps, drawWhy } from "./panel.js";
import { Stage } from "./stage.js";

/**
 * @typedef {object} PlayerOptions
 * @property {number} [index] the step at which to open, if not the walkthrough's first
 * @property {boolean} [plays] whether playback starts immediately, unless the user prefers reduced motion
 * @property {boolean} [asksQuestions] whether playback stops at the lesson's questions, which it does by default
 * @property {Record<number, number>} [answers] the earlier answers, by the number of the step that asks the question
 * @property {(step: WalkthroughStep, isLast: boolean, answers: Record<number, number>) => void} [onStep]
 * @property {(hotspot: Hotspot, step: WalkthroughStep) => Promise<import("./menu.js").Entry[]>} [actions]
 */

const slider = /** @type {HTMLInputElement} */ (byId("position"));
/** @type {Walkthrough | undefined} */
let walkthrough;
/** @type {PlayerOptions} */
let options = {};
/** @type {Stage[]} */
let stages = [];
/** @type {Record<number, number>} */
let answers = {};
let index = 0;
/** The latest step that the user has seen. */
let furthest = 0;
let isPlaying = false;
let timer = 0;

const steps = () => walkthrough?.steps ?? [];
/** @param {WalkthroughStep | undefined} step */
const isOpen = (step) => Boolean(step?.question) && options.asksQuestions !== false && answers[step?.at ?? 0] === undefined;

export const currentStep = () => ({ index, step: steps()[index], isPlaying });

/**
 * @param {Hotspot} hotspot
 * @param {HTMLElement} button
 */
async function inspect(hotspot, button) {
  pause();
  const step = steps()[index];
  if (step) openMenu(button, hotspot.label, hotspot.facts, (await options.actions?.(hotspot, step)) ?? []);
}

/** @param {string[]} names */
function createStages(names) {
  stages = (names.length > 0 ? names : [""]).map((name) => new Stage(inspect, name));
  fill(byId("panels"), ...stages.map((stage) => stage.root));
}

/** Returns the size for which a walkthrough should be laid out. The player must be visible. */
export function viewport() {
  if (stages.length === 0) createStages([]);
  const { width = 0, height = 0 } = stages[0]?.viewport() ?? {};
  const scrollbar = (stages[0]?.root.clientWidth ?? 0) - width;
  return { width: stages.length > 1 ? byId("panels").clientWidth - scrollbar : width, height };
}

/** @param {number} [speed] */
function drawStages(speed) {
  if (!walkthrough) return;
  for (const [number, { caption, waits, picture }] of steps()[index]?.panels.entries() ?? []) {
    stages[number]?.root.classList.toggle("waits", waits);
    stages[number]?.setCaption(caption, !isPlaying && !waits);
    stages[number]?.draw(picture, walkthrough, waits ? Infinity : speed);
  }
}

/** @param {number} [speed] */
function draw(speed) {
  const step = steps()[index];
  if (!walkthrough || !step) return;
  drawStages(speed);
  const isLast = index === steps().length - 1;
  const known = walkthrough.hides_future ? steps().slice(0, furthest + 1) : steps();
  drawQuestion(step.question, answers[step.at], answer, next);
  drawWhy(isOpen(step) ? [] : step.why);
  drawSteps(known, index, (chosen) => seek(chosen));
  drawRuler(steps().map(({ mark }, number) => (number < known.length ? mark : "")), index);
  Object.assign(slider, { max: steps().length - 1, value: index, ariaValueText: `Step ${index + 1} of ${steps().length}` });
  setText(byId("clock"), step.time);
  setText(byId("play"), isPlaying ? "Pause" : isLast ? "Replay" : "Play");
  byId("previous").ariaDisabled = String(index === 0);
  byId("next").ariaDisabled = String(isLast);
  options.onStep?.(step, isLast, answers);
}

/**
 * Moves to a step, but not beyond a question that is still open.
 * @param {number} target
 * @param {number} speed
 */
function move(target, speed) {
  const question = steps().findIndex(isOpen);
  index = Math.max(0, Math.min(target, question < 0 ? steps().length - 1 : question));
  furthest = Math.max(furthest, index);
  const step = steps()[index];
  clearTimeout(timer);
  isPlaying &&= index < steps().length - 1 && !isOpen(step);
  if (isPlaying) timer = setTimeout(advance, step?.ms);
  draw(speed);
  if (isStacked.matches && (isOpen(step) || byId("ending").checkVisibility())) scrollTo({ top: 0 });
}

function advance() {
  // A tab in the background waits for its reader.
  if (document.hidden) timer = setTimeout(advance, 500);
  else if (byId("run").hidden) pause();
  else move(index + 1, 1);
}

export function pause() {
  clearTimeout(timer);
  if (!isPlaying) return;
  isPlaying = false;
  draw();
}

/** @param {number} target */
export function seek(target) {
  isPlaying = false;
  move(target, target === index + 1 ? 1 : Infinity);
}

function next() {
  if (isOpen(steps()[index])) return byId("question").querySelector("button")?.focus();
  const hadFocus = byId("question").contains(document.activeElement);
  if (index < steps().length - 1) seek(index + 1);
  if (hadFocus) byId("next").focus({ preventScroll: true });
}

function playOrPause() {
  if (isPlaying) return pause();
  if (isOpen(steps()[index])) return next();
  isPlaying = true;
  move(index === steps().length - 1 ? 0 : index + 1, 1);
}

/** @param {number} choice */
function answer(choice) {
  answers[steps()[index]?.at ?? 0] = choice;
  if (choice === SKIPPED) return next();
  draw();
  /** @type {HTMLElement | null} */ (byId("question").querySelector(".primary"))?.focus();
}

/**
 * @param {Walkthrough} shown
 * @param {PlayerOptions} [chosen]
 */
export function showWalkthrough(shown, chosen = {}) {
  if (stages.length === 0 || shown.names.join() !== walkthrough?.names.join()) createStages(shown.names);
  [walkthrough, options] = [shown, chosen];
  stages.forEach((stage, number) => stage.setResult(shown.results[number]));
  [index, answers] = [Math.min(chosen.index ?? shown.first, shown.steps.length - 1), { ...chosen.answers }];
  // A link can open a step that follows a question.
  for (const { question, at } of shown.steps.slice(0, index)) if (question) answers[at] ??= SKIPPED;
  furthest = index;
  isPlaying = Boolean(chosen.plays) && !prefersStill.matches;
  setText(byId("run-title"), shown.title);
  setText(byId("run-note"), shown.note);
  move(index, chosen.plays ? 1 : Infinity);
}

/**
 * Replaces the walkthrough with the same one in another size.
 * @param {Walkthrough} resized
 */
export function resizeWalkthrough(resized) {
  if (resized.steps.length !== steps().length) return;
  walkthrough = resized;
  // A record that is on its way would lose its path, so the new layout then waits for the next step.
  if (!isPlaying) drawStages(Infinity);
}

byId("previous").onclick = () => seek(index - 1);
byId("next").onclick = next;
byId("play").onclick = playOrPause;
slider.oninput = () => seek(slider.valueAsNumber);
onKeys(byId("run"), { " ": playOrPause, ArrowRight: next, ArrowLeft: () => seek(index - 1), Home: () => seek(0), End: () => seek(Infinity) });
