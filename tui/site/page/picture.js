// The moving picture: one clock for all animations of the SVGs that the engine has made, and buttons that run it again.
//
// The address has every choice (`tui/site/src/page/picture/address.rs`). The first picture stands in the page, and moves without the engine.
"use strict";

const PICTURE = "picture";
/** The picture in its place, and its parts as buttons. */
const TARGETS = `
  svg { display: block; width: 100%; height: 100% }
  .target { fill: transparent; cursor: pointer; outline: none }
  .target[hidden] { display: none }
  .target .way { fill: none; stroke: transparent; stroke-width: 26; stroke-linejoin: round }
  .target .sign { opacity: 0 }
  .target:focus-visible .sign { opacity: 1 }
  rect.target:focus-visible { stroke: var(--ink); stroke-width: 4 }
  @media (hover: hover) {
    .target:hover .sign { opacity: .7 }
    rect.target:hover { stroke: var(--ink); stroke-width: 4 }
  }`;
const calm = matchMedia("(prefers-reduced-motion: reduce)");
const narrow = matchMedia("(max-width: 700px)");
/** The engine's reply, and its address. */
let picture, pictureAddress;
/** Each future of it with its elements. */
let futures = [];
/** The sentences of all futures by their beginnings: what the arrows step through. */
let steps = [];
let clock = 0;
let isMoving = false;
let restAt = Infinity;
let lastTick, nextTick;
/** Of several pictures that were asked for only the last is drawn. */
let asked = 0;

const isPicture = (link) => link === "" || link.split(/[/?]/)[0] === PICTURE;

function addressOf({ story, rule, both, copies, topic, follow, strikes }) {
  const parts = [
    story ? rule && `rule=${rule}` : rule && !both && "acks=all",
    both && "both",
    copies && copies !== 3 && `copies=${copies}`,
    topic && `topic=${topic}`,
    follow && `follow=${follow}`,
    ...strikes.map(({ at, ends }) => `${ends.length === 1 ? "crash" : "cut"}=${ends}@${at}`),
  ].filter(Boolean);
  return `${PICTURE}${story ? `/${story}` : ""}${parts.length ? "?" : ""}${parts.join("&")}`;
}

/** Shows the picture of an address; of one that has none, the first picture below the reason. */
async function openPicture(link) {
  const address = link || PICTURE;
  if (address === pictureAddress) {
    show(PICTURE);
    return drawRuler();
  }
  if (await load(address)) goTo(0, !calm.matches);
  else if (isPicture(location.hash.slice(1)) && address === location.hash.slice(1) && (await load(PICTURE))) goTo(0, false);
}

/** Whether the picture of the address is there now. */
async function load(address) {
  const [turn, hash] = [(asked += 1), location.hash];
  const reply = address === PICTURE
    ? JSON.parse($("first-picture").textContent)[Number(narrow.matches)]
    : (await ask({ do: "picture", about: { address, "is-narrow": narrow.matches } })).picture;
  if (!reply || turn !== asked || hash !== location.hash) return false;
  [picture, pictureAddress] = [reply, address];
  show(PICTURE);
  drawPicture();
  return true;
}

/** Runs the story with other choices. `goesOn`: from where it differs, at most from the clock; else from its beginning. */
async function choose(changes, goesOn) {
  const [before, time, address] = [steps, clock, addressOf({ ...picture.choice, ...changes })];
  if (!(await load(address))) return drawChoices();
  history.pushState(null, "", `#${address}`);
  const other = steps.find(({ from, text }, index) => from !== before[index]?.from || text !== before[index].text);
  goTo(goesOn ? Math.min(time, other?.from ?? length()) : 0, !calm.matches);
}

function element(name, facts = {}, ...children) {
  const made = Object.assign(document.createElement(name), facts);
  made.append(...children);
  return made;
}

function shape(name, facts, ...children) {
  const made = document.createElementNS("http://www.w3.org/2000/svg", name);
  Object.entries(facts).forEach(([key, value]) => made.setAttribute(key, value));
  made.append(...children);
  return made;
}

function drawPicture() {
  const { title, choice, rules, left_out: leftOut } = picture;
  const focused = futures.map(({ stage }) => stage.shadowRoot.activeElement?.getAttribute("aria-label")).find(Boolean);
  $("question").textContent = title;
  $("left-out").textContent = leftOut;
  $(PICTURE).dataset.futures = picture.futures.length;
  const names = choice.story ? ["Original", rules[choice.rule - 1]] : ["Acknowledge after one replica (acks=1)", "Acknowledge after all in-sync replicas (acks=all)"];
  $("futures").replaceChildren();
  futures = picture.futures.map((future, index) => drawFuture(future, choice.both ? names[index] : ""));
  const all = futures.flatMap((future) => future.sentences.map((sentence) => ({ ...sentence, future })));
  steps = all.filter(({ from }, index) => all.findIndex((other) => other.from === from) === index).sort((one, other) => one.from - other.from);
  steps.forEach((step, index) => (step.until = steps[index + 1]?.from ?? Math.max(...all.map(({ until }) => until))));
  $("clock").max = length();
  $("sentences").replaceChildren(...futures.flatMap(({ name, sentences }) =>
    [element("p", {}, name), element("ol", {}, ...sentences.map(({ text: says }) => element("li", {}, says)))]));
  drawChoices();
  drawRuler();
  // The button that was pressed may be gone, and keys must go on working.
  if (focused) $("play").focus({ preventScroll: true });
}

function drawFuture({ svg: source, sentences, targets }, name) {
  const [told, stage] = [element("p", { className: "told", ariaLive: "polite" }), element("div", { className: "stage" })];
  const box = element("div", { className: "future" }, element("p", { className: "name", hidden: !name, title: name }, name), told, stage);
  $("futures").append(box);
  // In a tree of its own its styles and ids are not those of the page. A served page refuses styles in texts, so the script sets them.
  const root = stage.attachShadow({ mode: "open" });
  const [look] = source.match(/<style>[^]*<\/style>/);
  root.innerHTML = source.replace(look, "").replaceAll('" style="', '" data-style="').replaceAll('<g style="', '<g data-style="');
  const svg = root.firstElementChild;
  root.adoptedStyleSheets = [look.slice("<style>".length, -"</style>".length), TARGETS].map((text) => {
    const sheet = new CSSStyleSheet();
    sheet.replaceSync(text);
    return sheet;
  });
  svg.querySelectorAll("title, desc").forEach((part) => part.remove());
  for (const piece of svg.querySelectorAll("[data-style]")) {
    piece.style.cssText = piece.dataset.style;
    // What has faded out would still be read aloud.
    piece.setAttribute("aria-hidden", "true");
  }
  // An image would hide its buttons from a screen reader.
  svg.setAttribute("role", "group");
  stage.style.setProperty("--ratio", svg.viewBox.baseVal.width / svg.viewBox.baseVal.height);
  const future = { name, box, told, stage, svg, sentences };
  future.targets = targets.map((target) => ({ ...target, button: svg.appendChild(drawTarget(target, future)) }));
  return future;
}

/** A machine, a link or a record as a button, also for keys and for those who do not see it. */
function drawTarget({ kind, label, area, way, middle, name, ends, record, is_first: isFirst }, future) {
  const facts = { class: "target", "data-kind": kind, role: "button", "aria-label": label, tabindex: 0 };
  if (isFirst === false) Object.assign(facts, { tabindex: -1, "aria-hidden": true });
  const button = kind === "link"
    ? shape("g", facts, shape("path", { class: "way", d: `M${way.join("L")}` }), shape("g", { class: "sign", transform: `translate(${middle})` },
      shape("circle", { class: "gap", r: 14 }), shape("path", { class: "cross", d: "M-7 -7L7 7M7 -7L-7 7" })))
    : shape("rect", { ...facts, ...area, rx: 10 });
  button.append(shape("title", {}, label));
  button.onclick = () => (kind === "record" ? follow(record) : strike(ends ?? [name], future));
  button.onkeydown = (event) => {
    if (event.key !== "Enter" && event.key !== " ") return;
    event.preventDefault();
    event.stopPropagation();
    button.onclick();
  };
  return button;
}

function drawChoices() {
  const { choice, rules, topics, topic } = picture;
  const check = (name, value) => (document.querySelector(`input[name=${name}][value="${value}"]`).checked = true);
  $("acks").hidden = $("copies").hidden = Boolean(choice.story);
  check("acks", choice.both ? "both" : choice.rule ? "all" : "1");
  check("copies", choice.copies ?? 3);
  $("rules").hidden = !choice.story || !rules.length;
  $("rule").replaceChildren(...["no changes", ...rules].map((name, index) => new Option(name, index, false, index === (choice.rule ?? 0))));
  $("both").checked = choice.both;
  const isFlow = Boolean(choice.story) && !choice.follow && !choice.topic;
  $(PICTURE).classList.toggle("flow", isFlow);
  $("one-record").hidden = !choice.story || !topics.length;
  $("one-record").textContent = isFlow ? "Follow one record" : "Show all partitions";
  $("one-record").onclick = () => choose(isFlow ? { follow: picture.followed + 1 } : { follow: null, topic: null });
  $("hint-text").textContent = `Click a broker to crash it${isFlow ? " or a link to cut it" : ", a link to cut it, or a record to follow it"}.`;
  $("topics").hidden = isFlow || topics.length < 2;
  $("topic").replaceChildren(...topics.map((name) => new Option(name, name, false, name === topic)));
  const last = choice.strikes.at(-1);
  $("undo").hidden = !last;
  if (last) $("undo").textContent = `Undo: ${last.ends.join("–")} ${last.ends.length === 1 ? "crashed" : "link cut"}`;
  $("what-if").textContent = choice.story ? "What if you change a setting?" : "What if Kafka waits for all in-sync replicas?";
}

/** A piece for each sentence, and a word at each fault that has room for it. */
function drawRuler() {
  document.title = `${picture.title} · Tribunal`;
  $("ruler").replaceChildren(...steps.map(({ from, until, word }) => {
    const part = element("i", {}, element("b", {}, word));
    part.style.flexGrow = until - from;
    return part;
  }));
  let free = 0;
  for (const word of $("ruler").querySelectorAll("b")) {
    const { left, right } = word.getBoundingClientRect();
    if (left < free || right > $("ruler").getBoundingClientRect().right) word.remove();
    else if (word.textContent) free = right + 6;
  }
  // Animations are new whenever a picture was hidden.
  for (const future of futures) {
    future.moving = future.svg.getAnimations({ subtree: true }).map(paused);
    future.drawnAt = undefined;
  }
  paint();
}

/** An animation that the page's clock moves, with the times in which it changes anything. Most pieces rest most of the time. */
function paused(animation) {
  animation.pause();
  const { duration } = animation.effect.getComputedTiming();
  const keys = animation.effect.getKeyframes();
  const changes = keys.slice(1).map((key, index) => [keys[index], key])
    .filter(([before, key]) => before.transform !== key.transform || before.opacity !== key.opacity);
  return { animation, changes: changes.map((pair) => pair.map(({ computedOffset }) => computedOffset * duration)) };
}

const length = () => steps.at(-1).until;
const at = (sentences) => sentences.findLast(({ from }) => from <= clock) ?? sentences[0];

function goTo(time, goesOn) {
  [clock, isMoving, restAt, lastTick] = [time, goesOn, Infinity, undefined];
  paint();
  cancelAnimationFrame(nextTick);
  if (isMoving) nextTick = requestAnimationFrame(tick);
}

function paint() {
  // Without motion each sentence shows its result, when all has faded in.
  const seen = calm.matches ? at(steps).until - 2 : Math.min(clock, length() - 1);
  for (const future of futures) {
    const { box, told, svg, sentences, moving, targets, drawnAt } = future;
    const { text: says, rests, state } = at(sentences);
    const isPassed = ([from, until]) => from <= Math.max(seen, drawnAt) && until >= Math.min(seen, drawnAt);
    moving.filter(({ changes }) => drawnAt === undefined || changes.some(isPassed)).forEach(({ animation }) => (animation.currentTime = seen));
    future.drawnAt = seen;
    svg.classList.toggle("still", calm.matches);
    if (told.textContent !== says) told.textContent = says;
    if (svg.getAttribute("aria-label") !== state) svg.setAttribute("aria-label", state);
    // The eye goes to the future in which something happens.
    box.classList.toggle("waits", seen >= rests && clock < steps.at(-1).from);
    targets.forEach(({ button, times }) => button.toggleAttribute("hidden", !times.some(([from, until]) => from <= seen && seen < until)));
  }
  steps.forEach(({ from, until }, index) => {
    $("ruler").children[index].style.setProperty("--done", `${Math.max(0, Math.min(1, (clock - from) / (until - from))) * 100}%`);
  });
  $("clock").value = clock;
  const [word, isAtEnd] = [isMoving ? "Pause" : clock >= length() ? "Replay" : "Play", clock >= steps.at(-1).from];
  if ($("play").textContent !== word) $("play").textContent = word;
  $("what-if").hidden = !isAtEnd || Boolean(picture.choice.rule) || !picture.rules.length || picture.choice.strikes.length > 0;
  $("next").hidden = !isAtEnd || !picture.choice.rule || Boolean(picture.choice.story);
  $("hint-text").hidden = !$("what-if").hidden || !$("next").hidden;
}

function tick(time) {
  // A tab in the background gets no frames, and its story waits.
  clock = Math.min(clock + Math.min(time - (lastTick ?? time), 250), restAt, length());
  lastTick = time;
  if (clock >= restAt || clock >= length() || $(PICTURE).hidden) isMoving = false;
  paint();
  if (clock > 300 && !performance.getEntriesByName("moves").length) performance.mark("moves");
  if (isMoving) nextTick = requestAnimationFrame(tick);
}

/** Plays one sentence and rests; pressed again it skips the motion. */
function onward() {
  if (restAt < Infinity && isMoving) return goTo(restAt, false);
  const { until } = at(steps);
  if (calm.matches || clock >= length()) return goTo(Math.min(until, length()), false);
  goTo(clock >= until - 2 ? until : clock, true);
  restAt = Math.max(at(steps).until - 1, clock);
}

function backward() {
  goTo(steps.findLast(({ from }) => from < at(steps).from || (!calm.matches && from < clock - 300))?.from ?? 0, false);
}

const playPicture = () => (clock >= length() ? goTo(0, true) : goTo(clock, !isMoving));

/** A machine crashes, or a link is cut, at the moment that is seen. The run is the same up to there, so the clock stays. */
function strike(ends, { sentences }) {
  // The last sentences stand at the end of the run, where a fault would come too late to be seen.
  const story = sentences.filter((sentence) => sentence.at < sentences.at(-1).at);
  const { at: time, from, until } = at(story.length ? story : sentences);
  const next = story.find((sentence) => sentence.at > time)?.at ?? time + 50_000;
  // Between this event and the next one, as far as its sentence has come.
  const share = Math.max(0.3, Math.min(0.9, (clock - from) / (until - from)));
  const ms = Math.ceil((time + (next - time) * share) / 1000);
  choose({ strikes: [...picture.choice.strikes, { at: `${(ms / 1000).toFixed(3)}s`, ends }] }, true);
}

/** The story of a record begins where it is sent. */
const follow = (record) => (record === picture.followed ? goTo(0, !calm.matches) : choose({ follow: record + 1 }, false));

/** Gives the buttons their meaning, when the page is there. */
function beginPicture() {
  $("undo").onclick = () => choose({ strikes: picture.choice.strikes.slice(0, -1) }, true);
  $("play").onclick = playPicture;
  $("onward").onclick = onward;
  $("backward").onclick = backward;
  $("clock").oninput = ({ target }) => goTo(Number(target.value), false);
  $("what-if").onclick = async () => {
    await choose({ rule: 1 }, true);
    // From the first trouble on: what was before is known.
    goTo(Math.min(clock, steps.find(({ word }) => word)?.from ?? clock), !calm.matches);
  };
  $("inside").onclick = () => (location.hash = at(steps).inside);
  $("acks").onchange = ({ target: { value } }) => choose({ rule: value === "1" ? null : 1, both: value === "both" });
  $("copies").onchange = ({ target }) => choose({ copies: Number(target.value) });
  $("rule").onchange = ({ target }) => choose({ rule: Number(target.value), both: picture.choice.both && target.value !== "0" });
  $("both").onchange = ({ target }) => choose({ rule: picture.choice.rule ?? 1, both: target.checked });
  $("topic").onchange = ({ target }) => choose({ topic: target.value, follow: null });
  calm.onchange = () => picture && goTo(clock, false);
  narrow.onchange = async () => {
    if ($(PICTURE).hidden) pictureAddress = undefined;
    else if (await load(pictureAddress)) goTo(clock, isMoving);
  };

  document.addEventListener("keydown", (event) => {
    if ($(PICTURE).hidden || !picture || event.ctrlKey || event.metaKey || event.altKey) return;
    if (event.target.closest("button, a, summary, input[type=checkbox]") && event.key === " ") return;
    if (event.target.closest("input[type=radio], select")) return;
    const act = { " ": playPicture, ArrowRight: onward, ArrowLeft: backward, Home: () => goTo(0, false), End: () => goTo(length(), false) }[event.key];
    if (!act) return;
    event.preventDefault();
    act();
  });
}
