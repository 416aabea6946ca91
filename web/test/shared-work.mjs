// Tests that the served site and the terminal keep one student's work together.

import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, mkdtempSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setName, solve } from "./grades.mjs";
import { click, directory, go, idle, json, program, run, shows, textOf, until, visit } from "./harness.mjs";

const PROGRESS = "tribunal-learn.txt";

/** Runs a test in a new directory, in which it can start and kill the program. */
async function asStudent(test) {
  const cwd = mkdtempSync(join(directory, "student-"));
  const options = { cwd, encoding: "utf8", env: { ...process.env, XDG_STATE_HOME: cwd } };
  let server;
  const kill = async () => {
    if (server?.kill("SIGKILL")) await once(server, "exit");
    server = undefined;
  };
  const start = async (port = "0") => {
    await kill();
    server = spawn(program, ["book", "--open", "--no-browser", "--port", port], options);
    return new URL("/", String(await once(server.stdout, "data")).split("\n")[0]).href;
  };
  const learn = (...words) => spawnSync(program, ["learn", ...words], options);
  const passes = () => {
    assert.equal(learn("receipt").status, 0);
    const receipt = readdirSync(cwd).find((name) => name.endsWith(".receipt.toml"));
    const [columns, marks] = learn("grade", receipt, "--csv").stdout.split("\n").map((line) => line.trim().split(","));
    return [marks[0], ...columns.filter((_, index) => marks[index] === "passed").sort()];
  };
  try {
    await test({ cwd, start, kill, learn, passes });
  } finally {
    await kill();
  }
}

const isSaved = () => until("JSON.parse(localStorage['tribunal-unsent']).changes.length === 0");
const passedCards = () => run(`[...document.querySelectorAll("#list .cards a")].filter((it) => it.textContent.includes("✓ passed")).map((it) => it.hash.split("/")[1]).sort()`);

export default {
  "a pass survives an experiment, a killed program and a change to the terminal": () => asStudent(async ({ cwd, start, learn, passes }) => {
    let base = await start();
    await visit("#learn", base);
    await setName("Zoë van der Berg");
    await go("learn/06-durable");
    await solve();
    await run("document.querySelector('#exercise textarea').value = ''");
    await click("Check");
    await shows("it still counts");
    await isSaved();
    // Another port has another storage in the browser.
    base = await start();
    writeFileSync(join(cwd, "00-who-leads.toml"), 'faults = [{ at = "6s", crash = "b2" }, { at = "8s", crash = "b1" }]');
    assert.equal(learn("check", "00-who-leads").status, 0);
    await visit("#learn", base);
    assert.deepEqual(await passedCards(), ["00-who-leads", "06-durable"]);
    assert.deepEqual(passes(), ["Zoë van der Berg", "00-who-leads", "06-durable"]);
  }),

  "two tabs keep each other's passes, also those that were earned before the files existed": () => asStudent(async ({ start, passes }) => {
    const base = await start();
    await visit("#learn", base);
    const answer = 'faults = [{ at = "6s", crash = "b2" }, { at = "8s", crash = "b1" }]';
    const earlier = { hasChosenName: true, passed: ["00-who-leads"], graded: { "00-who-leads": ["", answer] }, answers: { "00-who-leads.toml": answer } };
    await run(`localStorage.clear(); localStorage["tribunal-learn"] = ${json(json(earlier))}`);
    await visit("#learn/06-durable", base);
    await run(`void (window.other = open(${json(`${base}#learn/04-linger`)}))`);
    const press = (label) => until(`((it) => (it?.click(), Boolean(it)))([...other.document.querySelectorAll("button")].find((it) => it.textContent === ${json(label)}))`);
    while (await run("!other.document.querySelector('.hints pre')")) await press("Hint");
    await run("other.document.querySelector('textarea[aria-label^=Your]').value = other.document.querySelector('.hints pre').textContent");
    await press("Check");
    await until("other.document.body.textContent.includes('Passed.')");
    await run("other.close()");
    await solve();
    await isSaved();
    assert.deepEqual(passes().slice(1), ["00-who-leads", "04-linger", "06-durable"]);
  }),

  "a damaged progress file is kept and named, and an answer outlasts a stopped program": () => asStudent(async ({ cwd, start, kill, passes }) => {
    const base = await start();
    await visit("#learn", base);
    await setName("student-s1");
    await go("learn/06-durable");
    await solve();
    await isSaved();
    await kill();
    await run("((it) => ((it.value = '# written later'), it.dispatchEvent(new Event('input'))))(document.querySelector('#exercise textarea'))");
    await shows("saved only in this browser");
    appendFileSync(join(cwd, PROGRESS), Buffer.from([0xff, 0xfe, 0]));
    const damaged = readFileSync(join(cwd, PROGRESS));
    await start(new URL(base).port);
    await visit("#learn", base);
    await idle();
    assert.deepEqual(readFileSync(join(cwd, /kept as (\S+),/.exec(await textOf("#notice"))[1])), damaged);
    assert.equal(readFileSync(join(cwd, "06-durable.toml"), "utf8"), "# written later");
    assert.deepEqual(passes(), ["student-s1", "06-durable"]);
  }),
};
