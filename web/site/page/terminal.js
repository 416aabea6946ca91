// The expert view, which emulates the terminal UI. The simulator sends rows of styled text, and this module sends keys and clicks.

import { button, byId, download, element, setText, update } from "./dom.js";
import { isBusy, request } from "./engine.js";
import { requestWithFile } from "./files.js";
import { flushUrl, navigate, replaceUrl, showPage, withOption } from "./pages.js";
import { copy, copyLink, setShareEntries } from "./share.js";

const page = byId("terminal");
const frame = byId("frame");
const FRAME_MS = 33;
/** The distance that the mouse wheel must turn for one step, in pixels. */
const WHEEL_STEP = 50;

let size = { columns: 100, rows: 30 };
/** @type {RenderedFrame | undefined} */
let shown;
let isPlaying = false;

/** @param {string} link */
export const isTerminalLink = (link) => /[?&]view=/.test(link);
/**
 * Returns the part of a link that the Back button undoes, which excludes the step.
 * @param {string} link
 */
const runAndView = (link) => link.replace(/[?&](at|partition|follow|moment)=[^&]*/g, "").replace("&", "?");
/** @param {RenderedFrame} rendered */
const linkOf = ({ link }) => (isTerminalLink(link) ? link : withOption(link, "view=flow"));
/** @param {RenderedFrame} rendered */
const walkthroughOf = ({ link }) => link.replace(/[?&]view=[^&]*/, "").replace(/^([^?]*)&/, "$1?");

/** @param {Reply} reply */
function take({ copy: copied, save, go_to: target, leaves, shown: rendered }) {
  if (copied) copy(copied, "The command has been copied.");
  if (save) download(save);
  if (target) return navigate(target);
  if (leaves && shown) return navigate(walkthroughOf(shown));
  if (!rendered || page.hidden) return;
  const isAnotherView = shown && runAndView(linkOf(shown)) !== runAndView(linkOf(rendered));
  if (isAnotherView) {
    flushUrl();
    history.pushState(null, "", `#${linkOf(rendered)}`);
  }
  shown = rendered;
  // If several keys are waiting, only the last frame is drawn.
  if (!isBusy()) draw(rendered);
}

/** @param {object} message */
async function send(message) {
  const reply = await request(message);
  take(reply);
  return reply;
}

/** @param {string} key */
const sendKey = (key, shift = false) => send({ do: "key", key, shift });

/** @param {RenderedFrame} rendered */
function draw(rendered) {
  const { rows, says, buttons, is_playing: plays } = rendered;
  while (frame.children.length > rows.length) frame.lastChild?.remove();
  rows.forEach((row, y) => {
    // An unchanged row is not replaced, so that selected text stays selected.
    const line = /** @type {HTMLElement} */ (frame.children[y] ?? frame.appendChild(element("div")));
    update(line, row, () => row.map((span) => element("span", { className: span.class }, span.text)));
  });
  if (!plays) setText(byId("says"), says);
  update(byId("keys"), buttons, () => buttons.map(({ name, text, word, help }) => {
    const key = Object.assign(button("", () => press(name)), { title: help });
    key.dataset.name = name;
    key.append(element("b", {}, text), /^[←→↑↓]/.test(text) ? "" : `\u00a0${word}`, element("span", { className: "unseen" }, `: ${help}`));
    return key;
  }));
  byId("to-walkthrough").setAttribute("href", `#${walkthroughOf(rendered)}`);
  replaceUrl(linkOf(rendered));
  if (plays) play();
}

/** @param {string} name */
async function press(name) {
  const { shown: rendered } = await send({ do: "button", name });
  if (!rendered?.takes_text) return;
  // A phone shows its keyboard only when something asks for a text.
  const typed = prompt(rendered.asks);
  for (const key of typed === null ? ["Escape"] : [...typed, "Enter"]) sendKey(key);
}

async function play() {
  if (isPlaying) return;
  isPlaying = true;
  for (let before = performance.now(); shown?.is_playing && !page.hidden; ) {
    await new Promise((resolve) => setTimeout(resolve, FRAME_MS));
    const ms = Math.round(performance.now() - before);
    before += ms;
    if ((await send({ do: "passed", ms })).error) break;
  }
  isPlaying = false;
}

/** Chooses the font size, and returns whether the numbers of columns and rows that fit have changed. */
function fit() {
  const { clientWidth: width, clientHeight: height } = frame;
  const probe = frame.appendChild(element("span", {}, "0".repeat(100)));
  frame.style.fontSize = "100px";
  const ratio = probe.getBoundingClientRect().width / 100 / 100;
  probe.remove();
  // The frame has 80 to 170 columns and at least 24 rows, as long as the text stays readable. An upright phone gets 62 columns.
  const [fewest, most] = [width < 500 ? 62 : 80, 170];
  const fontSize = Math.max(7, Math.min(Math.max(14, width / most / ratio), width / fewest / ratio, height / 24 / 1.2));
  // A fractional height would leave gaps between colored rows.
  const rowHeight = Math.floor(fontSize * 1.16);
  frame.style.fontSize = `${fontSize}px`;
  frame.style.setProperty("--row", `${rowHeight}px`);
  const before = size;
  size = { columns: Math.floor(width / fontSize / ratio), rows: Math.floor(height / rowHeight) };
  return before.columns !== size.columns || before.rows !== size.rows;
}

/**
 * @param {string} link
 * @param {() => boolean} isCurrent
 * @returns {Promise<PageError | undefined>}
 */
export async function openTerminal(link, isCurrent) {
  const { shown: rendered, error } = await requestWithFile(link, { do: "open", link });
  if (error || !rendered || !isCurrent()) return error;
  shown = rendered;
  showPage("terminal", rendered.title);
  setShareEntries(() => [
    { label: "Copy a link to this frame", note: shown?.link_lacks, choose: () => shown && copyLink(linkOf(shown)) },
    { label: "Copy the terminal command", command: shown?.command, choose: () => copy(shown?.command ?? "", "The command has been copied.") },
  ]);
  fit();
  await send({ do: "size", ...size });
  frame.focus();
  return undefined;
}

document.addEventListener("keydown", (event) => {
  const { key, shiftKey } = event;
  const target = /** @type {Element} */ (event.target);
  // Tab moves the focus, as everywhere on the web. A button does what Tab does in a terminal.
  if (page.hidden || event.ctrlKey || event.metaKey || event.altKey || key === "Tab" || target.closest("dialog")) return;
  if (target.closest("button, a") && (key === "Enter" || key === " ")) return;
  if (key.length > 1 && !/^(Arrow|Home|End$|Enter|Escape|Backspace)/.test(key)) return;
  event.preventDefault();
  sendKey(key, shiftKey);
});

frame.addEventListener("click", ({ clientX, clientY }) => {
  if (getSelection()?.isCollapsed === false) return;
  const { left, top, width } = frame.getBoundingClientRect();
  const row = Math.floor((clientY - top) / parseFloat(frame.style.getPropertyValue("--row")));
  send({ do: "click", column: Math.floor((clientX - left) / (width / size.columns)), row });
});

let turned = 0;
frame.addEventListener("wheel", (event) => {
  if (event.ctrlKey) return;
  event.preventDefault();
  turned += event.deltaY;
  if (Math.abs(turned) < WHEEL_STEP || isBusy()) return;
  sendKey(turned > 0 ? "ArrowRight" : "ArrowLeft");
  turned = 0;
}, { passive: false });

// The frame also changes its size when the buttons below it need another row.
new ResizeObserver(() => void (!page.hidden && fit() && send({ do: "size", ...size }))).observe(frame);
