// The browser that all tests share, and the things that a user does in it.

import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { start } from "./chromium.mjs";

export const program = resolve(process.argv[2]);
export const address = process.argv[3] ?? new URL("../dist/index.html", import.meta.url).href;
export const isSingleFile = address.startsWith("file:");
export const directory = mkdtempSync(join(tmpdir(), "tribunal-web-"));
export const browser = await start();
export const { run, until, key, open } = browser;
export const DESKTOP = [1280, 800];
export const PHONE = [390, 844];

// A headless browser has no clipboard, and a test reads a download without a file.
const source = `window.copied = ""; window.failures = [];
  if (navigator.clipboard) navigator.clipboard.writeText = async (text) => { copied = text; };
  addEventListener("error", ({ message }) => failures.push(message));
  addEventListener("unhandledrejection", ({ reason }) => failures.push(String(reason?.stack ?? reason)));
  const createObjectURL = URL.createObjectURL;
  URL.createObjectURL = (blob) => {
    if (blob.type === "text/plain") blob.text().then((text) => { window.downloaded = text; });
    return createObjectURL(blob);
  };`;
await browser.call("Page.addScriptToEvaluateOnNewDocument", { source });
await browser.call("Page.setDownloadBehavior", { behavior: "deny" });

export const json = JSON.stringify;
export const picture = (name) => process.env.PICTURES && browser.picture(`${process.env.PICTURES}/${name}.png`);
export const shows = (words) => until(`document.body.innerText.includes(${json(words)})`, 60_000);
export const textOf = (selector) => run(`document.querySelector(${json(selector)}).innerText`);
export const hasHash = (pattern) => until(`${pattern}.test(location.hash) && location.hash`);

/** Waits until the page has the replies to its requests and has drawn them. */
export async function idle() {
  for (let round = 0; round < 2; round += 1) {
    await until("document.getElementById('wait')?.hidden !== false && !document.body.ariaBusy", 60_000);
    await run("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))");
  }
}

/** Loads the page again, because another fragment alone would keep it. */
export async function visit(fragment, base = address) {
  await open("about:blank");
  await open(`${base}${fragment}`);
  await until("document.readyState === 'complete' && document.querySelector('main')");
  await idle();
}

/** Deletes what the browser has stored, and the files in `SERVER_DIRECTORY`, in which the served page's program runs. */
export async function forget() {
  await run(isSingleFile ? "localStorage.clear()" : "navigator.locks.request('tribunal-work', () => localStorage.clear())");
  const files = isSingleFile ? undefined : process.env.SERVER_DIRECTORY;
  for (const name of files ? readdirSync(files) : []) rmSync(join(files, name), { recursive: true });
}

/** Follows a link within the page. */
export async function go(fragment) {
  await run(`window.arrived = false; addEventListener("hashchange", () => (arrived = true), { once: true }); location.hash = ${json(fragment)}`);
  await until("arrived");
  await idle();
}

/** Returns an expression for the visible control with this label, or else for the first one whose label contains it. */
export const control = (words) => `((all, label) => all.find((it) => label(it) === ${json(words)}) ?? all.find((it) => label(it).includes(${json(words)})))(
  [...(document.querySelector("dialog[open]") ?? document).querySelectorAll("button, a, summary")].filter((it) => it.checkVisibility()),
  (it) => it.ariaLabel ?? it.innerText)`;

/** Clicks a control with the mouse. A card is clicked at its name, because records cover its center. */
export async function click(words) {
  await until(`${control(words)} !== undefined`);
  const [x, y] = await run(`((it) => {
    it.scrollIntoView({ block: "center" });
    const { left, top, width, height } = it.getBoundingClientRect();
    return it.matches(".hotspot:not(.link)") ? [left + Math.min(24, width / 2), top + 12] : [left + width / 2, top + height / 2];
  })(${control(words)})`);
  for (const type of ["mousePressed", "mouseReleased"]) await browser.call("Input.dispatchMouseEvent", { type, x, y, button: "left", clickCount: 1 });
  await idle();
}

/** Moves to the last step of a walkthrough, skips its questions on the way, and returns the last caption of each run. */
export async function finish() {
  await run(`for (let left = 500; left > 0 && document.getElementById("next").ariaDisabled !== "true"; left -= 1) {
    (${control("Skip the question")} ?? document.getElementById("next")).click();
  }`);
  return (await run("[...document.querySelectorAll('#panels .caption')].map((it) => it.textContent)")).join(" | ");
}

/** Drops a file on the page. `contents` is an expression for a part of a `File`. */
export async function drop(name, contents) {
  await run(`{
    const dataTransfer = new DataTransfer();
    dataTransfer.items.add(new File([${contents}], ${json(name)}));
    document.body.dispatchEvent(new DragEvent("drop", { dataTransfer, bubbles: true, cancelable: true }));
  }`);
}

export async function withReducedMotion(test) {
  await browser.call("Emulation.setEmulatedMedia", { features: [{ name: "prefers-reduced-motion", value: "reduce" }] });
  await test();
}
