// Tests the site in a real browser: node web/test/run.mjs PROGRAM [ADDRESS]
//
// The default address is web/dist/index.html, opened without a server. ONLY=PATTERN selects tests by their names, and
// PICTURES=DIRECTORY saves screenshots. With an address, SERVER_DIRECTORY is the program's directory, which each test empties.

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import accessibility from "./accessibility.mjs";
import chapters from "./chapters.mjs";
import exercises from "./exercises.mjs";
import files from "./files.mjs";
import grades from "./grades.mjs";
import { DESKTOP, browser, directory, forget, run, visit } from "./harness.mjs";
import messages from "./messages.mjs";
import page from "./page.mjs";
import play from "./play.mjs";
import sharedWork from "./shared-work.mjs";
import walkthroughs from "./walkthroughs.mjs";

const selected = new RegExp(process.env.ONLY ?? "");
const tests = Object.entries({ ...walkthroughs, ...grades, ...sharedWork, ...exercises, ...chapters, ...play, ...files, ...page, ...messages, ...accessibility }).filter(([name]) => selected.test(name));
let failed = tests.length === 0;
for (const [name, test] of tests) {
  try {
    await browser.size(...DESKTOP);
    await browser.scheme("light");
    await visit("#learn");
    await forget();
    await run(`localStorage["tribunal-learn"] = '{"hasChosenName":true}'`);
    await test();
    assert.deepEqual(await run("failures"), []);
    console.log(`ok: ${name}`);
  } catch (error) {
    failed = true;
    console.log(`FAILED: ${name}\n${error.stack}`);
  }
}
await browser.stop();
rmSync(directory, { recursive: true });
process.exit(failed ? 1 : 0);
