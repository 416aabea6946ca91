// Sends requests to the simulator, which is either a WebAssembly module in this page or the program that serves the page.

import { endProgress, showError, showProgress } from "./notice.js";

/** @typedef {{ send: (request: object) => Promise<Reply>, stop?: () => void, isIsolated?: boolean }} Engine */

/** The URL of the site's page if this is a chapter of the book, and otherwise an empty string. */
export const siteUrl = document.querySelector("meta[name=simulator]")?.getAttribute("content") ?? "";
/** The URL fragment with which the site's page only answers the requests of a chapter. */
export const FOR_CHAPTER = "simulator";
/** The key of a value with which a chapter finds out whether the site's page sees its storage. */
const PROBE = "tribunal-probe";

const RUNNING = "Running…";
/** The time after which a request shows that it is running, in milliseconds. */
const SLOW_MS = 900;

/** @type {(() => unknown)[]} */
const restartListeners = [];
let pending = 0;

/**
 * Registers a function that is called when the simulator has lost its state.
 * @param {() => unknown} listener
 */
export const onRestart = (listener) => restartListeners.push(listener);
export const isBusy = () => pending > 0;

/** @returns {Engine} */
function servingProgram() {
  // Each tab has separate runs.
  const tab = crypto.getRandomValues(new Uint32Array(2)).join("-");
  /** @param {object} request */
  const post = async (request) => {
    const response = await fetch(`${siteUrl}ask/${tab}`, { method: "POST", body: JSON.stringify(request) }).catch(() => {
      throw new Error("The server for this page has stopped. Run `tribunal open` to restart it.");
    });
    if (response.status === 500) restartListeners.forEach((listener) => listener());
    if (!response.ok) throw new Error(await response.text());
    return response.json();
  };
  // A browser uses several connections, and a request must not overtake an earlier one.
  /** @type {Promise<unknown>} */
  let previous = Promise.resolve();
  /** @param {object} request */
  const send = (request) => (previous = previous.catch(() => {}).then(() => post(request)));
  // The program exits when no page has sent a request for some time.
  setInterval(() => fetch(`${siteUrl}book/stay.js`).catch(() => {}), 60_000);
  return { send };
}

/** Runs in a worker. It passes each request to the module and posts the reply. */
function workerMain() {
  /** @type {Promise<{ memory: WebAssembly.Memory, room: (bytes: number) => number } & Record<"answer" | "length" | "panicked", () => number>>} */
  let instance;
  onmessage = async ({ data }) => {
    if (data instanceof WebAssembly.Module) {
      instance = WebAssembly.instantiate(data).then(({ exports }) => /** @type {Awaited<typeof instance>} */ (/** @type {unknown} */ (exports)));
      return;
    }
    const { memory, room, answer, length, panicked } = await instance;
    const read = (/** @type {number} */ address) => new TextDecoder().decode(new Uint8Array(memory.buffer, address, length()));
    try {
      const bytes = new TextEncoder().encode(data);
      const address = room(bytes.length);
      new Uint8Array(memory.buffer, address, bytes.length).set(bytes);
      postMessage({ reply: read(answer()) });
    } catch {
      postMessage({ failure: read(panicked()) || "The request needs more memory than the browser allows." });
    }
  };
}

/**
 * Starts the module in a worker, so that the page can stop a run that takes too long.
 * @param {string} packed the compressed module in Base64
 * @returns {Promise<Engine>}
 */
async function embeddedModule(packed) {
  if (!("WebAssembly" in window && "DecompressionStream" in window)) {
    throw new Error("This browser does not support WebAssembly, so this page can show only the first animation.");
  }
  // A page that was opened from a disk can fetch a data URL, but not a file.
  const { body } = await fetch(`data:application/octet-stream;base64,${packed}`);
  const module = await WebAssembly.compile(await new Response(body?.pipeThrough(new DecompressionStream("gzip"))).arrayBuffer());
  const source = URL.createObjectURL(new Blob([`(${workerMain})()`], { type: "text/javascript" }));
  /** @type {Worker | undefined} */
  let worker;
  /** @type {{ resolve: (reply: Reply) => void, reject: (error: Error) => void }[]} */
  const waiting = [];
  /** @param {string} reason */
  const restart = (reason) => {
    if (worker) restartListeners.forEach((listener) => listener());
    worker?.terminate();
    worker = new Worker(source);
    worker.postMessage(module);
    worker.onmessage = ({ data }) => {
      if (data.failure) restart(`The simulator could not finish the request. ${data.failure}`);
      else waiting.shift()?.resolve(JSON.parse(data.reply));
    };
    for (const { reject } of waiting.splice(0)) reject(new Error(reason));
    // A class site embeds a teacher's exercises, which every new worker needs first.
    const pack = document.getElementById("pack")?.textContent;
    if (!pack) return;
    waiting.push({ resolve: ({ error }) => error && showError(error), reject: () => {} });
    worker.postMessage(`{"site":"pack","files":${pack}}`);
  };
  restart("");
  /** @type {Engine["send"]} */
  const send = (request) => new Promise((resolve, reject) => {
    waiting.push({ resolve, reject });
    worker?.postMessage(JSON.stringify(request));
  });
  return { send, stop: () => restart("The run was stopped.") };
}

/** @param {string} [value] the value to store first */
function probe(value) {
  try {
    if (value) localStorage.setItem(PROBE, value);
    return localStorage.getItem(PROBE);
  } catch {
    return null;
  }
}

/**
 * Loads the site's page in a hidden frame, so that all chapters share its module. Unlike a fetch, this also works from a disk.
 * @returns {Promise<Engine>}
 */
async function framedSite() {
  const token = probe(probe() ?? `${Math.random()}`);
  const frame = Object.assign(document.createElement("iframe"), { hidden: true, title: "Simulator", src: `${siteUrl}#${FOR_CHAPTER}` });
  await new Promise((onload) => document.body.append(Object.assign(frame, { onload })));
  /** @param {object | string} message */
  const send = (message) => new Promise((resolve) => {
    const { port1, port2 } = new MessageChannel();
    port1.onmessage = ({ data }) => {
      port1.close();
      resolve(data);
    };
    frame.contentWindow?.postMessage(message, "*", [port2]);
  });
  const missing = new Promise((_, reject) => setTimeout(reject, 5000, new Error(`The simulator's page, ${siteUrl}, is missing.`)));
  return { send, stop: () => send("stop"), isIsolated: !(await Promise.race([send({ probe: token }), missing])) };
}

/** Answers the requests of the chapter that has loaded this page in a frame. */
export function serveChapter() {
  addEventListener("message", async ({ data, source, ports: [port] }) => {
    if (source !== parent) return;
    if (data === "stop") (await engine).stop?.();
    else port?.postMessage("probe" in data ? data.probe === probe() : await requestQuietly(data));
  });
}

/** Resolves when the whole page has been read. The module follows the scripts, so that the first picture need not wait for it. */
export const pageLoaded = new Promise((resolve) => {
  if (document.readyState === "loading") document.addEventListener("DOMContentLoaded", resolve);
  else resolve(undefined);
});

/** Resolves to whether the page is a single file, rather than served by `tribunal open`. */
export const isSingleFile = pageLoaded.then(() => Boolean(document.getElementById("module")));

/** Resolves to whether the program serves this page or chapter. */
export const isServed = isSingleFile.then((isEmbedded) => (siteUrl ? Boolean(document.querySelector("script[src$='stay.js']")) : !isEmbedded));

const engine = isServed.then((hasProgram) => {
  if (hasProgram) return servingProgram();
  if (siteUrl) return framedSite();
  const packed = document.getElementById("module");
  packed?.remove();
  return embeddedModule(packed?.textContent?.trim() ?? "");
});
engine.catch(showError);

/** Resolves to whether the site sees the answers that this page stores. Some browsers give each file on a disk its own storage. */
export const sharesStorage = engine.then(({ isIsolated }) => !isIsolated, () => false);

/**
 * Sends a request. Every failure becomes a reply with an error.
 * @param {object} request
 * @returns {Promise<Reply>}
 */
export async function tryRequest(request) {
  pending += 1;
  document.body.ariaBusy = "true";
  let slow = 0;
  try {
    const { send, stop } = await engine;
    slow = setTimeout(() => showProgress(RUNNING, stop ? { Stop: stop } : {}), SLOW_MS);
    return await send(request);
  } catch (error) {
    return { error: { message: error instanceof Error ? error.message : String(error) } };
  } finally {
    pending -= 1;
    clearTimeout(slow);
    if (pending === 0) document.body.ariaBusy = null;
    if (pending === 0) endProgress();
  }
}

/**
 * Like `tryRequest`, but also shows an error to the user.
 * @param {object} message
 */
export async function request(message) {
  const reply = await tryRequest(message);
  if (reply.error) showError(reply.error);
  return reply;
}

/**
 * Sends a request that the user has not asked for, such as the passing of time. It shows no message.
 * @param {object} message
 * @returns {Promise<Reply>}
 */
export const requestQuietly = (message) => engine.then(({ send }) => send(message)).catch(({ message }) => ({ error: { message } }));
