// The page of Tribunal. Everything that is shown comes from `tui/site/src/page` as rows of text; this script draws them and sends keys.
//
// It finds its engine by itself: a WebAssembly module that `web/build` has put into the page, else the program that serves the page.
"use strict";

const STORIES = "stories";
const $ = (id) => document.getElementById(id);
const [frame, keys, list, editor, text, lines] = ["frame", "keys", "list", "editor", "text", "lines"].map($);

// ---- the engines: both take a request and promise a reply ----

/** The program, which serves the page. */
function program() {
  // Each tab has a run of its own.
  const tab = crypto.getRandomValues(new Uint32Array(2)).join("-");
  const send = async (request) => {
    let response;
    try {
      response = await fetch(`ask/${tab}`, { method: "POST", body: JSON.stringify(request) });
    } catch {
      throw new Error("The server for this page has stopped. Run `tribunal open` to restart it.");
    }
    if (!response.ok) throw new Error(await response.text());
    return response.json();
  };
  // One after the other: a browser sends over several connections, and a key must not overtake another.
  let before = Promise.resolve();
  const ask = (request) => (before = before.catch(() => {}).then(() => send(request)));
  // The program ends when no page has asked for some time.
  setInterval(() => ask({ do: "size", ...size }).catch(() => {}), 60_000);
  return { ask, isLocal: true };
}

/** The module in the page. It runs beside the page, which so can stop a run that takes too long. */
async function module(packed) {
  if (!window.WebAssembly || !window.DecompressionStream) {
    throw new Error("This browser does not support WebAssembly, so this page can show only the first animation.");
  }
  // `fetch` reads a data URL from a local folder, too, where it refuses a file.
  const bytes = await fetch(`data:application/octet-stream;base64,${packed}`);
  const unpacked = new Response(bytes.body.pipeThrough(new DecompressionStream("gzip")));
  const compiled = await WebAssembly.compile(await unpacked.arrayBuffer());
  const source = URL.createObjectURL(new Blob([`(${inWorker})()`], { type: "text/javascript" }));
  let worker, waiting;
  const stop = (message) => {
    worker?.terminate();
    worker = new Worker(source);
    worker.postMessage(compiled);
    worker.onmessage = ({ data }) => {
      const { done, fail } = waiting.shift();
      if (!data.failed) return done(JSON.parse(data.reply));
      fail(new Error(`The simulator could not finish the request, so the previous run is shown. ${data.failed}`));
      stop("The simulator was restarted.");
    };
    const left = waiting ?? [];
    waiting = [];
    left.forEach(({ fail }) => fail(new Error(message)));
  };
  stop();
  const ask = (request) => new Promise((done, fail) => {
    waiting.push({ done, fail });
    worker.postMessage(JSON.stringify(request));
  });
  return { ask, stop: () => stop("The run was stopped.") };
}

/** Runs in the worker: a text goes to the module, and its reply comes back. */
function inWorker() {
  let wasm;
  onmessage = async ({ data }) => {
    if (data instanceof WebAssembly.Module) {
      wasm = WebAssembly.instantiate(data).then((instance) => instance.exports);
      return;
    }
    const { memory, room, answer, length } = await wasm;
    const read = (at) => new TextDecoder().decode(new Uint8Array(memory.buffer, at, length()));
    try {
      const bytes = new TextEncoder().encode(data);
      const at = room(bytes.length);
      new Uint8Array(memory.buffer, at, bytes.length).set(bytes);
      postMessage({ reply: read(answer()) });
    } catch {
      // A panic leaves its message where a reply would be.
      postMessage({ failed: read((await wasm).panicked()) || "The request needs more memory than the browser allows." });
    }
  };
}

// ---- requests ----

let engine;
/** Kept when the engine is there. The first picture does not wait for it. */
let engineIsThere;
let shown;
let size = { columns: 100, rows: 30 };
let pending = 0;

async function ask(request) {
  pending += 1;
  const slow = setTimeout(() => tell("Running…", engine?.stop && { Stop: engine.stop }), 700);
  try {
    await engineIsThere;
    const reply = await engine.ask(request);
    pending -= 1;
    clearTimeout(slow);
    if (request.do !== "passed" && request.do !== "size") tell("");
    take(reply);
    return reply;
  } catch (error) {
    pending -= 1;
    clearTimeout(slow);
    tell(error.message);
    // A new instance has no run yet: it gets the last one that was shown. If that fails, too, it is not tried again.
    if (shown) {
      const { link } = shown;
      shown = undefined;
      // Both at once: the next request of the user must not come between them.
      engine.ask({ do: "size", ...size }).catch(() => {});
      engine.ask({ do: "open", link }).then(take, () => {});
    }
    return {};
  }
}

function take(reply) {
  if (reply.copy) copy(reply.copy);
  if (reply.save) download(reply.save);
  if (reply.go_to) return void (location.hash = reply.go_to);
  if (reply.leaves) return void (location.hash = STORIES);
  if (reply.error) tell([reply.error.message, reply.error.help].filter(Boolean).join("\n"));
  if (!reply.shown) return;
  shown = reply.shown;
  // Of several steps that were asked for at once only the last is drawn.
  if (pending === 0) draw(shown);
}

/** Shows a message, or none. `actions`: buttons with it. */
function tell(message, actions = {}, isGood = false) {
  const place = $("message");
  place.replaceChildren(message, " ", ...Object.entries(actions).map(([name, act]) => button(name, act)));
  place.hidden = !message;
  place.className = isGood ? "good" : "";
}

function button(name, act) {
  const made = document.createElement("button");
  made.textContent = name;
  made.onclick = act;
  return made;
}

// ---- the frame ----

const drawn = [];

function draw(next) {
  document.title = `${next.title} · Tribunal`;
  // Only rows that differ are replaced, so that selected text stays selected.
  while (frame.children.length > next.rows.length) frame.lastChild.remove();
  next.rows.forEach((row, y) => {
    const key = JSON.stringify(row);
    if (drawn[y] === key && frame.children[y]) return;
    drawn[y] = key;
    const line = document.createElement("div");
    for (const piece of row) {
      const part = document.createElement("span");
      part.className = piece.class;
      part.textContent = piece.text;
      line.append(part);
    }
    frame.children[y] ? frame.children[y].replaceWith(line) : frame.append(line);
  });
  // While it plays, the sentences would come faster than anyone can read them out.
  if (!next.is_playing && $("says").textContent !== next.says) $("says").textContent = next.says;
  drawButtons(next.buttons);
  remember(next.link);
  if (next.is_playing) play();
  if (!performance.getEntriesByName("drawn").length) performance.mark("drawn");
}

function drawButtons(buttons) {
  const names = buttons.map(({ name }) => name).join();
  if (keys.dataset.names === names) return;
  keys.dataset.names = names;
  const had = document.activeElement?.dataset.name;
  keys.replaceChildren(...buttons.map(({ name, text, word, help }) => {
    const made = button("", () => press(name));
    const key = document.createElement("b");
    key.textContent = text;
    // An arrow tells what it does.
    made.append(key, /^[←→↑↓]/.test(text) ? "" : ` ${word}`);
    made.dataset.name = name;
    made.title = help;
    made.setAttribute("aria-label", help);
    return made;
  }));
  if (had) ([...keys.children].find(({ dataset }) => dataset.name === had) ?? frame).focus();
}

async function press(name) {
  const { shown: now } = await ask({ do: "button", name });
  if (!now?.takes_text) return;
  // A phone has no keys until something asks for a text.
  const typed = prompt(now.asks);
  for (const key of typed === null ? ["Escape"] : [...typed, "Enter"]) ask({ do: "key", key, shift: false });
}

let playing;
let last;

function play() {
  if (playing) return;
  last ??= performance.now();
  playing = setTimeout(async () => {
    const now = performance.now();
    const ms = Math.round(now - last);
    last = now;
    const reply = await ask({ do: "passed", ms });
    playing = undefined;
    if (reply.shown?.is_playing) play();
    else last = undefined;
  }, 33);
}

/** The run of a link, and its view: what Back undoes. Steps are not worth an entry each. */
const chapter = (link) => link.replace(/[?&](at|partition|follow|moment)=[^&]*/g, "");

// Browsers refuse hundreds of addresses a minute.
let remembering;
function remember(link) {
  clearTimeout(remembering);
  remembering = setTimeout(() => {
    if ($("run").hidden || location.hash === `#${link}`) return;
    const isSame = chapter(location.hash.slice(1)) === chapter(link);
    history[isSame ? "replaceState" : "pushState"](null, "", `#${link}`);
  }, 250);
}

/** Chooses the size of the letters and asks for as many columns and rows as fit. */
function fit() {
  if ($("run").hidden) return;
  const { clientWidth: width, clientHeight: height } = frame;
  const probe = document.createElement("span");
  probe.textContent = "0".repeat(100);
  frame.style.fontSize = "100px";
  frame.append(probe);
  const ratio = probe.getBoundingClientRect().width / 100 / 100;
  probe.remove();
  // From 80 to 170 columns and at least 24 rows, as far as the letters stay readable. An upright phone gets 62 columns.
  const [least, most] = [width < 500 ? 62 : 80, 170];
  const letter = Math.max(7, Math.min(Math.max(14, width / most / ratio), width / least / ratio, height / 24 / 1.2));
  // Whole pixels, or there are gaps between coloured rows.
  const line = Math.floor(letter * 1.16);
  frame.style.fontSize = `${letter}px`;
  frame.style.setProperty("--line", `${line}px`);
  const next = { columns: Math.floor(width / letter / ratio), rows: Math.floor(height / line) };
  if (next.columns === size.columns && next.rows === size.rows) return;
  size = next;
  return ask({ do: "size", ...size });
}

// ---- the parts of the page ----

function show(part) {
  document.body.dataset.part = part;
  for (const id of ["wait", "picture", "playground", "list", "course", "exercise", "run", "editor"]) $(id).hidden = id !== part;
  $("edit").hidden = part !== "run" && part !== "list";
  $("copy-link").hidden = $("copy-command").hidden = part !== "run";
}

async function openLink() {
  const link = location.hash.slice(1);
  if (engine) tell("");
  if (isPicture(link)) return openPicture(link);
  // Without an engine the picture stays, below the reason.
  if (!(await engineIsThere.then(() => true, () => false))) return;
  if (isPlayground(link)) return openPlayground(link);
  if (link === STORIES) return showStories();
  if (link.split("/")[0] === COURSE) return showCourse(link);
  show("run");
  await fit();
  const reply = await ask({ do: "open", link });
  if (reply.error && !reply.shown) return showStories(true);
  frame.focus();
}

/** Each thumbnail is a frame of a real run, so only the visible ones are computed, one at a time. */
let lastThumbnail = Promise.resolve();
const thumbnails = new IntersectionObserver((entries) => {
  for (const { target, isIntersecting } of entries) {
    target.dataset.visible = isIntersecting;
    if (isIntersecting) lastThumbnail = lastThumbnail.then(() => loadThumbnail(target)).catch(() => {});
  }
});

async function loadThumbnail(image) {
  if (image.src || image.dataset.visible !== "true" || list.hidden) return;
  const { text: svg } = await engine.ask({ do: "thumbnail", name: image.dataset.name });
  thumbnails.unobserve(image);
  if (svg) image.src = `data:image/svg+xml,${encodeURIComponent(svg)}`;
}

async function showStories(keepsMessage) {
  const message = $("message").textContent;
  const { stories } = await ask({ do: "stories" });
  if (keepsMessage) tell(message);
  if (stories && !list.children.length) {
    for (const group of stories) {
      const items = group.stories.map((listed) => {
        const { name, title, story } = listed;
        // A lesson begins as an animation.
        const links = title ? [[`${PICTURE}/${name}`, title], [name, "step by step"]] : [[name, name], [`${PICTURE}/${name}`, "animation"]];
        const anchors = links.map(([link, words]) => element("a", { href: `#${link}` }, words));
        const image = element("img", { alt: "" });
        image.dataset.name = name;
        thumbnails.observe(image);
        const about = element("p", {}, title ? `${name}: ${story}` : story);
        return element("li", {}, element("a", { href: `#${links[0][0]}`, tabIndex: -1, ariaHidden: true }, image), element("div", {}, ...anchors, about));
      });
      list.append(element("h2", {}, group.name), element("p", {}, group.about), element("ul", {}, ...items));
    }
  }
  document.title = "Tribunal";
  show("list");
}

async function copy(what) {
  try {
    await navigator.clipboard.writeText(what);
  } catch {
    // Pages from a server without TLS have no clipboard.
    prompt("Copy this text to the clipboard:", what);
  }
}

function download({ name, text: content }) {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([content], { type: "text/plain" }));
  link.download = name;
  link.click();
  URL.revokeObjectURL(link.href);
}

// ---- the editor ----

function number(wrong) {
  const count = text.value.split("\n").length;
  lines.replaceChildren(...Array.from({ length: count }, (_, place) => {
    const line = document.createElement("div");
    line.textContent = place + 1;
    if (place + 1 === wrong) line.className = "wrong";
    return line;
  }));
  lines.scrollTop = text.scrollTop;
}

$("edit").onclick = async () => {
  text.value = (await ask({ do: "text" })).text ?? "";
  number();
  show("editor");
  text.focus();
  text.setSelectionRange(0, 0);
  text.scrollTop = 0;
};

$("again").onclick = async () => {
  const reply = await ask({ do: "run", text: text.value });
  if (!reply.error && reply.shown) {
    show("run");
    await fit();
    return frame.focus();
  }
  const [line, from, to] = reply.error?.place ?? [];
  number(line);
  if (!line) return;
  text.focus();
  text.setSelectionRange(from, Math.max(to, from + 1));
  text.scrollTop = (line - 4) * (text.scrollHeight / text.value.split("\n").length);
};

$("close").onclick = () => {
  tell("");
  show(location.hash === `#${STORIES}` ? "list" : "run");
  frame.focus();
};
$("download").onclick = () => download({ name: "scenario.toml", text: text.value });
$("file").onchange = async ({ target }) => {
  if (target.files[0]) text.value = await target.files[0].text();
  target.value = "";
  number();
};
text.oninput = () => number();
text.onscroll = () => (lines.scrollTop = text.scrollTop);

// ---- what the user does ----

/** A button for the file that the command needs. */
const withFile = () => (shown.file ? { Download: () => ask({ do: "file" }) } : {});

/** The address of the page for others, or none: a page on this computer has no address that works elsewhere. */
function publicAddress() {
  const set = document.querySelector("meta[name=public-address]").content;
  const isHere = location.protocol === "file:" || engine.isLocal;
  return set || (isHere ? "" : location.href.split("#")[0]);
}

$("copy-link").onclick = async () => {
  const address = publicAddress();
  if (!address) {
    await copy(shown.command);
    const file = shown.file ? ` The command needs the file ${shown.file}.` : "";
    return tell(`A link to this page would work only on this computer, so the equivalent command was copied instead.${file}`, withFile(), true);
  }
  if (shown.link_lacks) return tell(shown.link_lacks, withFile());
  await copy(`${address}#${shown.link}`);
  tell("Copied.", {}, true);
};
$("copy-command").onclick = async () => {
  await copy(shown.command);
  tell(shown.file ? `Copied. The command needs the file ${shown.file}.` : "Copied.", withFile(), true);
};

document.addEventListener("keydown", (event) => {
  const { key, shiftKey: shift, target } = event;
  // Tab moves the focus, as everywhere on the web: a button does what Tab does on a terminal.
  if ($("run").hidden || event.ctrlKey || event.metaKey || event.altKey || key === "Tab") return;
  // Enter and Space press the button that has the focus.
  if (target.closest("button, a") && (key === "Enter" || key === " ")) return;
  if (key.length > 1 && !/^(Arrow|Home|End$|Enter|Escape|Backspace)/.test(key)) return;
  event.preventDefault();
  ask({ do: "key", key, shift });
});

frame.addEventListener("click", (event) => {
  if (!getSelection().isCollapsed) return;
  const { left, top, width } = frame.getBoundingClientRect();
  const line = parseFloat(frame.style.getPropertyValue("--line"));
  const column = Math.floor((event.clientX - left) / (width / size.columns));
  ask({ do: "click", column, row: Math.floor((event.clientY - top) / line) });
});

let wheeled = 0;
frame.addEventListener("wheel", (event) => {
  if (event.ctrlKey) return;
  event.preventDefault();
  wheeled += event.deltaY;
  if (Math.abs(wheeled) < 50 || pending > 0) return;
  ask({ do: "key", key: wheeled > 0 ? "ArrowRight" : "ArrowLeft", shift: false });
  wheeled = 0;
}, { passive: false });

addEventListener("hashchange", openLink);
// Also when the buttons below it need another row.
new ResizeObserver(fit).observe(frame);

/** A page that was passed on as one file has no book beside it: its links lead elsewhere, or go. */
function lookForBook() {
  const onerror = () => document.querySelectorAll("[data-without-book]").forEach((link) => {
    if (link.dataset.withoutBook) link.href = link.dataset.withoutBook;
    else (link.closest("li") ?? link).remove();
  });
  document.head.append(element("link", { rel: "stylesheet", media: "not all", href: "book/book.css", onerror }));
}

// The module stands behind this script, so that the first picture moves while it still loads.
engineIsThere = new Promise((done) => document.addEventListener("DOMContentLoaded", done)).then(async () => {
  const packed = $("module");
  if (packed) lookForBook();
  engine = packed ? await module(packed.textContent.trim()) : program();
  packed?.remove();
});
engineIsThere.catch((error) => {
  openPicture(PICTURE);
  tell(error.message);
});
// Back from a run that was opened from elsewhere leads to the stories, and not away.
if (!isPicture(location.hash.slice(1)) && ![STORIES, COURSE, PLAY].includes(location.hash.slice(1).split("/")[0]) && !history.state) {
  const { hash } = location;
  history.replaceState({ isList: true }, "", `#${STORIES}`);
  history.pushState({ isRun: true }, "", hash);
}
beginCourse();
beginPicture();
beginPlayground();
openLink();
