// Measures pages side by side: node web/test/speed.mjs PAGE…
//
// Each page is a file that `web/build` has written, from this release or an earlier one. The rounds alternate between the pages.

import { readFileSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { gzipSync } from "node:zlib";
import { start } from "./chromium.mjs";

const ROUNDS = 7;
const LINKS = ["", "#picture/15-which-broker", "#picture?both", "#play"];
const browser = await start();
const hasPicture = `[document, ...[...document.querySelectorAll("div")].flatMap((it) => it.shadowRoot ?? [])]
  .some((root) => [...root.querySelectorAll("svg text")].some((text) => text.checkVisibility()))`;
// The first picture is on the screen when the frame that follows its insertion begins.
const source = `(function poll() {
  requestAnimationFrame(() => (${hasPicture} ? requestAnimationFrame(() => (window.firstPicture = performance.now())) : poll()));
})()`;
await browser.call("Page.addScriptToEvaluateOnNewDocument", { source });
await browser.size(1280, 800);

async function load(page, link) {
  await browser.open("about:blank");
  await browser.open(`${pathToFileURL(page)}${link}`);
  return browser.until("window.firstPicture");
}

async function frameRate(page, link) {
  await load(page, link);
  await browser.run("[...document.querySelectorAll('button')].find((it) => it.checkVisibility() && it.innerText === 'Play')?.click()");
  return browser.run(`new Promise((done) => {
    const from = performance.now();
    const count = (frames) => (performance.now() - from < 5000 ? requestAnimationFrame(() => count(frames + 1)) : done(Math.round(frames / 5)));
    count(0);
  })`);
}

const pages = process.argv.slice(2).map((page) => ({ page, times: [] }));
for (let round = 0; round < ROUNDS; round += 1) for (const { page, times } of pages) times.push(await load(page, ""));
for (const { page, times } of pages) {
  const [megabytes, median] = [gzipSync(readFileSync(page), { level: 9 }).length / 1e6, times.sort((a, b) => a - b)[ROUNDS >> 1]];
  console.log(`${page}: ${megabytes.toFixed(2)} MB compressed, first picture after ${Math.round(median)} ms`);
  for (const link of LINKS) console.log(`  ${link || "start page"}: ${await frameRate(page, link)} frames a second`);
}
await browser.stop();
