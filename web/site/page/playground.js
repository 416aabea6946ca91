// The playground. The model in `tui/play` decides everything: this module sends the user's choices and shows the replies.

import { button, byId, download, element, onKeys, prefersStill, setText, update } from "./dom.js";
import { onRestart, request, requestQuietly } from "./engine.js";
import { requestWithFile } from "./files.js";
import { isMenuOpen, onMenuClosed, openMenu } from "./menu.js";
import { showError } from "./notice.js";
import { showPage } from "./pages.js";
import { copyLink, setShareEntries } from "./share.js";
import { Stage } from "./stage.js";
import { sessions } from "./storage.js";

export const PLAY = "play";
/** The time between two reports of the elapsed time, and between two saves while only time passes, in milliseconds. */
const TICK_MS = 40;
const SAVE_MS = 2000;
/** The factor by which records travel faster than in a lesson, because the cluster keeps running. */
const MOVE_SPEED = 1.8;
const SESSIONS_MAX = 8;
/** @type {Partial<Record<Control, PlayMessage>>} */
const CONTROLS = { send: "send", "add-consumer": { add: "consumers" }, "add-broker": { add: "brokers" } };

const page = byId("playground");
const slider = /** @type {HTMLInputElement} */ (byId("play-position"));
const stage = new Stage(clickHotspot);
byId("play-panels").append(stage.root);

/**
 * The link of the session that the simulator has.
 * @type {string | undefined}
 */
let session;
/** @type {PlaygroundView | undefined} */
let view;
let arrangement = "automatic";
let isTicking = false;

/** @param {unknown} about */
const message = (about) => ({ site: "playground", request: about, viewport: stage.viewport(), arrangement });

/** @param {PlayMessage} sent */
async function send(sent) {
  // A simulator that was restarted has lost the session, but the browser has stored it.
  if (session === undefined) await openPlayground(location.hash.slice(1), () => !page.hidden);
  draw((await request(message({ message: sent }))).playground);
}

/** Reports the elapsed time to the model for as long as it needs it. Time does not pass while a menu is open. */
async function tick() {
  if (isTicking) return;
  isTicking = true;
  let [before, saved] = [performance.now(), performance.now()];
  while (session !== undefined && view?.display.needs_time && !page.hidden && !isMenuOpen()) {
    const now = await new Promise(requestAnimationFrame);
    if (now - before < TICK_MS || page.hidden) continue;
    // No elapsed time is a message like any other, so its reply includes the session. A tab in the background gets no frames.
    const passed = now - saved > SAVE_MS ? 0 : Math.round(Math.min(now - before, 250));
    [before, saved] = passed === 0 ? [before, now] : [now, saved];
    const { playground, error } = await requestQuietly(message({ message: { passed } }));
    if (error) {
      session = undefined;
      showError(error);
    }
    draw(playground);
  }
  isTicking = false;
}

/**
 * @param {HTMLElement} anchor
 * @param {string} producer
 */
function askKey(anchor, producer) {
  const input = element("input", { type: "text", autocapitalize: "off", autocomplete: "off", required: true });
  const form = element("form", { method: "dialog" }, element("label", { className: "field" }, "Key", input), element("button", { className: "primary field" }, "Send"));
  form.onsubmit = () => send({ act: { send: { producer, key: input.value } } });
  openMenu(anchor, `Send a record from ${producer}`, [], [form]);
}

/**
 * @param {HTMLElement} anchor
 * @param {string} title
 * @param {string[]} facts
 * @param {unknown} about the request that lists the entries
 */
async function showMenu(anchor, title, facts, about) {
  const { actions } = await request(message(about));
  /** @param {MenuEntry} entry */
  const choose = ({ label, action }) => {
    if (action.menu) return showMenu(anchor, label, [], { menu: action.menu });
    if (action["ask-key"]) return askKey(anchor, action["ask-key"]);
    if (action.arrange) sessions.change((stored) => (arrangement = stored.arrangement = action.arrange ?? ""));
    return send(action.message ?? { passed: 0 });
  };
  const labeled = (/** @type {MenuEntry} */ entry) => (entry.action.menu || entry.action["ask-key"] ? `${entry.label} ›` : entry.label);
  if (actions) openMenu(anchor, title, facts, actions.map((entry) => ({ ...entry, label: labeled(entry), choose: () => choose(entry) })));
  if (view) drawControls(view.display);
}

/**
 * @param {Hotspot} hotspot
 * @param {HTMLElement} anchor
 */
function clickHotspot({ subject, label, facts }, anchor) {
  const direct = subject.act ? { act: subject.act } : subject.control && CONTROLS[subject.control];
  return direct ? send(direct) : showMenu(anchor, label, facts, { actions: subject });
}

/** @param {PlaygroundView} shown */
function drawGoal({ display: { title, challenge }, challenges }) {
  update(byId("play-goal"), [title, challenge, challenges], () => {
    const choose = button(challenge ? "Choose another challenge" : "Choose a challenge", () =>
      showMenu(choose, "Challenges", [], { menu: "challenges" }));
    return [
      element("p", { className: "eyebrow" }, challenges && `${challenges[0]} of ${challenges[1]} challenges solved`),
      element("h1", { tabIndex: -1 }, challenge?.[0] ?? title),
      element("p", { className: "soft" }, "Click a broker, a client, a link or a record to act on it."),
      challenge && element("details", {}, element("summary", {}, "Show the solution"), element("p", {}, challenge[1])),
      challenges && choose,
    ];
  });
}

/** @param {PlaygroundView} shown */
function drawPanel(shown) {
  const { display: { notice, action, captions, why }, totals, rule } = shown;
  drawGoal(shown);
  Object.assign(byId("play-notice"), { hidden: !notice, className: `message ${notice?.[0]}` });
  // If the explanation is open, the first message closes only the explanation.
  const dismiss = async () => (view?.display.why.length ? send("close").then(() => send("close")) : send("close"));
  update(byId("play-notice"), notice, () => [element("p", {}, notice?.[1]), button("Dismiss", dismiss)]);
  update(byId("play-totals"), totals, () =>
    totals.map(([count, label, isBad]) => element("li", { className: isBad ? "bad" : "" }, element("b", {}, `${count} `), label)));
  update(byId("play-command"), action, () => (action ? [element("h2", {}, "Your last action in Kafka"), element("p", {}, action[0], element("code", {}, action[1]))] : []));
  update(byId("play-captions"), captions, () =>
    captions.map(({ at, text, mood }) => element("li", { className: `past ${mood}` }, element("time", {}, at), element("span", {}, text))));
  const paragraphs = why.length > 0 ? why : [rule ?? []].flat();
  update(byId("play-why"), paragraphs, () => (paragraphs.length === 0 ? [] : [
    element("h2", {}, "Why"),
    ...paragraphs.map((text) => element("p", {}, text)),
    button(why.length > 0 ? "Hide the causes" : "Show the causes", () => send("why")),
  ]));
}

/** @param {Display} display */
function drawControls({ times: [start, now, end], signs, playback, is_playing: isPlaying, can_undo: canUndo }) {
  const span = Math.max(end - start, 10_000);
  const percent = (/** @type {number} */ ms) => `${(100 * (ms - start)) / span}%`;
  const seconds = `${(now / 1000).toFixed(1)} s`;
  Object.assign(slider, { min: start, max: start + span, ariaValueText: seconds });
  if (!slider.matches(":active")) slider.valueAsNumber = now;
  const ruler = byId("play-ruler");
  update(ruler, signs, () => [
    element("i"),
    element("i", { className: "past elapsed" }),
    ...signs.map(({ label, mood }) => element("b", { className: `sign ${mood}`, title: label }, mood === "bad" ? "✗" : "◆")),
  ]);
  const [, elapsed, ...markers] = /** @type {HTMLElement[]} */ ([...ruler.children]);
  if (elapsed) elapsed.style.width = percent(now);
  markers.forEach((marker, index) => (marker.style.left = percent(signs[index]?.ms ?? 0)));
  setText(byId("play-clock"), `${seconds}, ${isMenuOpen() ? "paused" : playback}`);
  setText(byId("play-pause"), isPlaying ? "Pause" : "Play");
  const undo = byId("play-undo");
  undo.ariaDisabled = String(!canUndo);
  // A hidden button would lose the keyboard focus.
  undo.hidden = !canUndo && document.activeElement !== undo;
}

/** @param {PlaygroundView | undefined} shown */
function draw(shown) {
  if (!shown) return;
  const isNewStep = shown.step !== view?.step;
  const { notice } = shown.display;
  const hasNews = view && notice && notice[0] !== "plain" && notice[1] !== view.display.notice?.[1];
  view = shown;
  stage.setCaption(shown.display.captions[0]?.text ?? "", true);
  stage.draw(shown.picture, shown, isNewStep && shown.picture.moves.length > 0 ? MOVE_SPEED : undefined);
  drawPanel(shown);
  drawControls(shown.display);
  if (hasNews) byId("play-notice").scrollIntoView({ block: "nearest" });
  if (shown.save) download(shown.save);
  if (shown.journal && session !== undefined) storeJournal(session, shown.journal);
  tick();
}

/**
 * @param {string} link
 * @param {object} journal
 */
function storeJournal(link, journal) {
  sessions.change((stored) => {
    const others = stored.journals.filter(([other]) => other !== link);
    // The session of the default cluster is never evicted, because it has the solved challenges.
    stored.journals = [...others.filter(([other], index) => other === PLAY || index > others.length - SESSIONS_MAX), [link, journal]];
  });
}

async function copySessionLink() {
  const { link } = await request(message("link"));
  if (link) await copyLink(link);
}

/**
 * @param {string} link
 * @param {() => boolean} isCurrent
 * @returns {Promise<PageError | undefined>}
 */
export async function openPlayground(link, isCurrent) {
  if (link !== session) {
    const stored = sessions.read();
    const journal = stored.journals.find((entry) => entry?.[0] === link)?.[1];
    arrangement = ["brokers", "topics", "quorum"].includes(stored.arrangement) ? stored.arrangement : "automatic";
    const { playground, error } = await requestWithFile(link, message({ open: { link, journal } }));
    if (!playground) return error;
    session = link;
    if (playground.unrestored && journal) {
      storeJournal(`${link} (not restored)`, journal);
      showError({ message: playground.unrestored });
    }
    if (prefersStill.matches && playground.display.is_playing) await request(message({ message: "play-or-pause" }));
  }
  if (!isCurrent()) return undefined;
  showPage("playground", "Playground", PLAY);
  setShareEntries(() => [
    { label: "Copy a link to this session", choose: copySessionLink },
    { label: "Download the session as a scenario", choose: () => send("save") },
  ]);
  // The stage has its size only now that it is visible.
  await send({ passed: 0 });
  return undefined;
}

for (const [id, sent] of Object.entries({ previous: "back", pause: "play-or-pause", next: "forward", undo: "undo" })) {
  byId(`play-${id}`).onclick = () => send(sent);
}
byId("play-more").onclick = () => showMenu(byId("play-more"), "More", [], { menu: "more" });
slider.onchange = () => send({ seek: Math.round(slider.valueAsNumber) });
const KEYS = { " ": "play-or-pause", ArrowLeft: "back", ArrowRight: "forward", "<": "slower", ">": "faster", s: "send", l: "load", u: "undo", w: "why", r: "replicas" };
onKeys(page, Object.fromEntries(Object.entries(KEYS).map(([key, sent]) => [key, () => send(sent)])));
onMenuClosed(tick);
onRestart(() => (session = undefined));
addEventListener("resize", () => void (page.hidden || send({ passed: 0 })));
