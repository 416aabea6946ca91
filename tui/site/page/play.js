// The playground. The model in `tui/play` decides everything: each button sends the message that came with its menu entry, and this
// script shows the reply.
/* global $, ask, button, copy, element, engine, publicAddress, show, tell */
/* exported PLAY, isPlayground, openPlayground, beginPlayground */
"use strict";

const PLAY = "play";
const isPlayground = (link) => link.split(/[/?]/)[0] === PLAY;

/** The container of each menu that is always visible. A menu sits next to the part of the diagram that it changes. */
const MENU_PLACES = {
  producers: "play-left", settings: "play-left", brokers: "play-top", topic: "play-top",
  consumers: "play-right", challenges: "play-right", more: "play-right",
};
/** The message that each key sends. */
const PLAY_KEYS = { " ": "play-or-pause", ArrowLeft: "back", ArrowRight: "forward", "<": "slower", ">": "faster", s: "send", l: "load", u: "undo", w: "why", r: "replicas", Escape: "close" };
const narrowPlayground = matchMedia("(max-width: 900px)");

/** The latest reply. */
let playReply;
/** The menu that a narrow screen shows. */
let playTab = "producers";
/** The equivalent command of the button that has the pointer or the focus. */
let pointedDetail = "";
/** The name and the container of the control that had the focus when the dialog opened. */
let dialogOpener;
let isTicking = false;
let playSvg;

const playRequest = (about) => ({ do: "play", about, narrow: narrowPlayground.matches });

async function sendPlay(message) {
  drawPlayground((await ask(playRequest({ message }))).play);
}

/** Reports the elapsed time to the model once per frame, for as long as the model needs it. */
async function tickPlayground() {
  if (isTicking) return;
  isTicking = true;
  let before = performance.now();
  try {
    while (playReply.display.needs_time && !$("playground").hidden) {
      const now = await new Promise(requestAnimationFrame);
      if (now - before < 30) continue;
      // A tab in the background gets no frames, and its cluster waits.
      const reply = await engine.ask(playRequest({ message: { passed: Math.round(Math.min(now - before, 250)) } }));
      before = now;
      if (reply.error) throw new Error(reply.error.message);
      drawPlayground(reply.play);
    }
  } catch (error) {
    tell(error.message);
  }
  isTicking = false;
}

/** Replaces the children of an element if `data` has changed. The focus moves to the control with the same label or position. */
function redraw(parent, data, children) {
  const key = JSON.stringify(data);
  if (parent.drawnKey === key) return;
  parent.drawnKey = key;
  const controls = () => [...parent.querySelectorAll("button, select")];
  const index = controls().indexOf(document.activeElement);
  const name = document.activeElement?.dataset.name;
  parent.replaceChildren(...children());
  if (index >= 0) (controls().find(({ dataset }) => dataset.name === name) ?? controls().at(Math.min(index, controls().length - 1)))?.focus();
}

function showDetail(detail) {
  pointedDetail = detail;
  const [label, equivalent] = playReply.display.action ?? [];
  const text = detail || (label ? `${label}. In Kafka: ${equivalent}` : "Point at a button to see the equivalent Kafka command.");
  if ($("play-kafka").textContent !== text) $("play-kafka").textContent = text;
}

const detailOf = ({ message, detail }) => (message.act || message["ask-key"] || message.open?.setting ? `In Kafka: ${detail}` : detail);

function withDetail(control, choice) {
  control.dataset.name = choice.label;
  control.title = detailOf(choice);
  control.onpointerenter = control.onfocus = () => showDetail(detailOf(choice));
  control.onpointerleave = control.onblur = () => showDetail("");
  return control;
}

function choiceButton(choice) {
  const opens = choice.message.open || choice.message["ask-key"];
  const made = button(`${choice.is_marked ? "✓ " : ""}${choice.label}${opens ? " …" : ""}`, () => {
    pointedDetail = "";
    sendPlay(choice.message);
  });
  if (choice.note) made.append(" ", element("small", {}, choice.note));
  return withDetail(made, choice);
}

/** Returns a drop-down list for a setting. `choice` is the setting's entry in the settings menu, and `values` is its own menu. */
function settingList(choice, values) {
  const options = values.choices.map(({ label, note, is_marked }) => element("option", { selected: is_marked }, note ? `${label} (${note})` : label));
  // A scenario can start with a value that the menu does not offer.
  if (!values.choices.some(({ is_marked }) => is_marked)) options.push(element("option", { selected: true, disabled: true }, choice.note));
  const list = element("select", {}, ...options);
  list.onchange = async () => {
    pointedDetail = "";
    const section = list.closest("section");
    await sendPlay(values.choices[list.selectedIndex].message);
    // A rejected value must not stay selected.
    section.drawnKey = undefined;
    drawMenus(playReply);
  };
  return element("label", {}, choice.label, withDetail(list, choice));
}

function drawMenus({ columns, settings }) {
  const ids = columns.map(({ id }) => id);
  for (const place of new Set(Object.values(MENU_PLACES))) {
    const own = Object.keys(MENU_PLACES).filter((id) => MENU_PLACES[id] === place && ids.includes(id));
    redraw($(place), own, () => own.map((id) => element("section", { id: `menu-${id}` })));
  }
  for (const menu of columns) {
    const section = $(`menu-${menu.id}`);
    section.classList.toggle("chosen", menu.id === playTab);
    const control = (choice, index) => (menu.id === "settings" ? settingList(choice, settings[index]) : choiceButton(choice));
    const link = () => (menu.id === "more" ? [button("Copy a link to this session", copyPlayLink)] : []);
    redraw(section, menu, () => [element("h2", {}, menu.title), ...menu.choices.map(control), ...link()]);
  }
  redraw($("play-tabs"), [ids, playTab], () => columns.map(({ id, title }) => {
    const tab = button(title, () => {
      playTab = id;
      drawMenus(playReply);
    });
    tab.dataset.name = id;
    tab.ariaPressed = id === playTab;
    return tab;
  }));
}

function keyForm(producer) {
  const input = element("input", { autocapitalize: "off", autocomplete: "off", required: true });
  const form = element("form", {}, element("label", {}, "Key ", input), " ", element("button", {}, "Send"));
  form.onsubmit = (event) => {
    event.preventDefault();
    sendPlay({ act: { send: { producer, key: input.value } } });
  };
  return form;
}

/** Shows the menu of a process, or asks for a key. */
function drawDialog({ menu, asks_key: producer }) {
  const dialog = $("play-dialog");
  if (!menu && !producer) {
    if (!dialog.open) return;
    dialog.close();
    // The button that opened the dialog may have been replaced in the meantime.
    const { name, parent } = dialogOpener;
    return [...parent.querySelectorAll("button")].find(({ dataset }) => name && dataset.name === name)?.focus();
  }
  const described = (choice) => element("p", {}, choiceButton(choice), element("code", {}, choice.detail));
  redraw(dialog, [menu, producer], () => [
    element("h2", { id: "play-dialog-title" }, menu?.title ?? `Send a record from ${producer}`),
    ...(menu ? menu.choices.map(described) : [keyForm(producer)]),
    button("Cancel", () => sendPlay("close")),
  ]);
  if (!dialog.open) {
    dialogOpener = { name: document.activeElement.dataset.name, parent: document.activeElement.parentElement };
    dialog.showModal();
  }
  dialog.querySelector("input")?.focus();
}

function drawDiagram({ svg, size: [width, height], says: description, targets, look }) {
  if (look) {
    // A shadow tree keeps the diagram's styles away from the page.
    const root = $("play-svg").shadowRoot ?? $("play-svg").attachShadow({ mode: "open" });
    const sheet = new CSSStyleSheet();
    sheet.replaceSync(`${look} svg{display:block}`);
    root.adoptedStyleSheets = [sheet];
    root.innerHTML = "<svg aria-hidden=true></svg>";
    playSvg = root.firstElementChild;
  }
  playSvg.setAttribute("viewBox", `0 0 ${width} ${height}`);
  if (playSvg.drawnKey !== svg) playSvg.innerHTML = playSvg.drawnKey = svg;
  $("play-svg").ariaLabel = description;
  // The diagram is replaced in every frame, which would swallow clicks, so the buttons lie above it.
  redraw($("play-targets"), targets, () => targets.map(([name, menu, [x, y, w, h]]) => {
    const target = button("", () => sendPlay({ open: menu }));
    target.title = target.ariaLabel = `Open the menu of ${name}`;
    target.dataset.name = name;
    Object.assign(target.style, { left: `${(100 * x) / width}%`, top: `${(100 * y) / height}%`, width: `${(100 * w) / width}%`, height: `${(100 * h) / height}%` });
    return target;
  }));
}

function drawTimeline({ times: [start, now, end], signs, is_playing: isPlaying, can_undo: canUndo }) {
  const [clock, span] = [$("play-clock"), Math.max(end - start, 10_000)];
  Object.assign(clock, { min: start, max: start + span, ariaValueText: `${(now / 1000).toFixed(1)} seconds` });
  if (!clock.matches(":active")) clock.value = now;
  redraw($("play-signs"), signs, () => signs.map(({ label, mood }) => element("span", { className: mood, title: label }, mood === "bad" ? "✗" : "◆")));
  signs.forEach(({ ms }, index) => ($("play-signs").children[index].style.left = `${(100 * (ms - start)) / span}%`));
  const word = isPlaying ? "Pause" : "Play";
  if ($("play-pause").textContent !== word) $("play-pause").textContent = word;
  $("play-undo").disabled = !canUndo;
}

async function dismissNotice() {
  // If the explanation is open, the first message closes only the explanation.
  if (playReply.display.why.length > 0) await sendPlay("close");
  await sendPlay("close");
}

function drawPlayground(reply) {
  if (!reply) return;
  const { title, playback, totals, captions, notice, challenge, why } = reply.display;
  const latest = captions[0].text;
  if (latest !== playReply?.display.captions[0].text) $("says").textContent = latest;
  playReply = reply;
  $("play-title").textContent = title;
  $("play-state").textContent = playback;
  redraw($("play-totals"), totals, () => totals.map(([words, mood]) => element("span", { className: mood }, words)));
  $("play-goal").hidden = !challenge;
  redraw($("play-goal"), challenge, () => (challenge ? [element("b", {}, `Challenge: ${challenge[0]}.`), element("details", {}, element("summary", {}, "Show the solution"), challenge[1])] : []));
  redraw($("play-notice"), notice, () => (notice ? [element("span", { className: notice[0] }, notice[1]), " ", button("Dismiss", dismissNotice)] : []));
  redraw($("play-causes"), why, () => why.map((paragraph) => element("p", {}, paragraph)));
  $("play-why").ariaExpanded = why.length > 0;
  redraw($("play-captions"), captions, () => captions.map(({ at, text: words, mood }) => element("li", { className: mood }, element("time", {}, at), words)));
  showDetail(pointedDetail);
  drawDiagram(reply);
  drawTimeline(reply.display);
  drawMenus(reply);
  drawDialog(reply.display);
  tickPlayground();
}

async function copyPlayLink() {
  const { play: reply } = await ask(playRequest("link"));
  if (!reply) return;
  drawPlayground(reply);
  const address = publicAddress();
  await copy(`${address || location.href.split("#")[0]}#${reply.link}`);
  tell(address ? "Copied." : "Copied. This link works only on this computer. To share the session, save it as a scenario.", {}, true);
}

async function openPlayground(link) {
  const { play: reply, error } = await ask(playRequest({ open: link }));
  if (!reply) {
    // Show the reason above the default cluster instead of an empty page.
    if (link !== PLAY) await openPlayground(PLAY);
    return error && tell([error.message, error.help].filter(Boolean).join("\n"));
  }
  document.title = "Playground · Tribunal";
  show("playground");
  drawPlayground(reply);
}

function beginPlayground() {
  const messages = { back: "back", pause: "play-or-pause", forward: "forward", slower: "slower", faster: "faster", undo: "undo", why: "why" };
  for (const [id, message] of Object.entries(messages)) $(`play-${id}`).onclick = () => sendPlay(message);
  $("play-clock").onchange = ({ target }) => sendPlay({ seek: Math.round(target.valueAsNumber) });
  $("play-dialog").oncancel = (event) => {
    event.preventDefault();
    sendPlay("close");
  };
  narrowPlayground.onchange = () => $("playground").hidden || sendPlay({ passed: 0 });
  document.addEventListener("keydown", (event) => {
    const { key, target } = event;
    if ($("playground").hidden || $("play-dialog").open || event.ctrlKey || event.metaKey || event.altKey || !PLAY_KEYS[key]) return;
    // A control keeps the keys that operate it.
    if (target.closest("select") || (key === " " && target.closest("button, a, summary"))) return;
    event.preventDefault();
    sendPlay(PLAY_KEYS[key]);
  });
  addEventListener("beforeunload", (event) => {
    if (playReply?.display.has_unsaved_actions) event.preventDefault();
  });
}
