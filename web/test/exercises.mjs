// Tests the exercise panel in a chapter, the on-call exercises and a teacher's pack.

import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { address, click, directory, go, idle, isSingleFile, json, picture, program, run, shows, textOf, until, visit } from "./harness.mjs";

const stored = () => run("JSON.parse(localStorage['tribunal-learn'] ?? '{}')");
const tribunal = (...words) => spawnSync(program, words, { cwd: directory, encoding: "utf8", maxBuffer: 1e8 }).stdout;
const MARKUP = "</script><img src=x>";
const PACK = {
  "pack.toml": 'assignments = [{ name = "week1", exercises = ["my-shop-sale", "log-1-append"] }]',
  "private/my-shop-sale.toml": 'solution = "# CLASSIFIED"',
  "scenarios/sale.toml": `name = "sale"
    duration = "3s"
    profile = "fast"
    cluster = { brokers = 3 }
    topics = [{ name = "sales" }]
    producers = [{ id = "till", topic = "sales", send = [{ at = "1s", key = "first" }] }]`,
  "my-shop-sale.toml": `title = "${MARKUP}"
    minutes = 1
    task = "${MARKUP}"
    scenario = "scenarios/sale.toml"
    starter = 'set = { "producer.till.linger.ms" = 900 }'
    reasoned = ["# CLASSIFIED"]
    may.set = ["producer.till.linger.ms"]
    controls."producer.till.linger.ms" = { label = "Waiting time", range = [0, 1000, 10] }
    goals = [{ text = "${MARKUP}", values = [{ ask = "records acknowledged to till", by = "1.7s", is = "= 1" }] }]`,
};

async function slide(...values) {
  await run(`for (const value of ${json(values)}) Object.assign(document.querySelector(".slider input"), { value }).dispatchEvent(new Event("input"))`);
  await idle();
}

/** Solves the pack's exercise on the page at `base`, and grades the receipt. */
async function solvePack(base) {
  await visit("#learn/my-shop-sale", base);
  await run(`localStorage["tribunal-learn"] = '{"hasChosenName":true}'`);
  await shows("Waiting time");
  assert.equal(await textOf(".exercise-panel h1"), MARKUP);
  await click("Run it unchanged");
  await visit(await until("document.querySelector('.feedback a')?.hash"), base);
  await shows("till");
  await go("learn/my-shop-sale");
  await slide(10);
  await shows("Passed.");
  await go("learn");
  await click("Download a receipt");
  writeFileSync(join(directory, "pack.receipt.toml"), await until("window.downloaded"));
  assert.match(tribunal("learn", "grade", "pack.receipt.toml", "--pack", "pack", "--csv").split("\n")[1], /,passed/);
}

export default {
  async "the panel in a chapter opens with the task, and then shows the student's own run"() {
    await run("localStorage.clear()");
    await visit("", new URL("book/03-offset-commits.html", address).href);
    await click("Show the whole chapter");
    await until("document.querySelector('.goals li')");
    await run("document.querySelector('.task').scrollIntoView()");
    await until("document.querySelector('.moment svg text')");
    assert.equal(await run("document.querySelector('.gauge, .goals .missed')"), null);
    await picture("task");
    await click("Run it unchanged");
    await shows("Your run at");
    assert.ok(await run("Boolean(document.querySelector('.goals .missed'))"));
    assert.deepEqual((await stored()).answers ?? {}, {});
    await shows("Missed here");
    await picture("own-run");
    await run(`Object.assign(document.querySelector(".clock input"), { value: 0 }).dispatchEvent(new Event("input"))`);
    await shows("Missed at step");
    await click("Goal 3");
    await shows("Met here");
    await slide(9, 8, 7, 6);
    await click("Continue without a name");
    assert.match((await stored()).answers["03-parcels.toml"], /= 6/);
    await visit("", await until("document.querySelector('.feedback a')?.href"));
    await until("document.querySelector('#panels svg text') && document.getElementById('notice').hidden");
  },

  async "a prediction is graded only when it is submitted"() {
    await visit("#learn/21-go-east");
    await slide(3);
    assert.equal(await run("document.querySelector('.goals .missed, .goals .met')"), null);
    await click("Submit the prediction");
    await until("document.querySelector('.goals .missed, .goals .met')");
  },

  async "the panel of an on-call exercise shows a run only after the diagnosis"() {
    await visit("#learn/15-on-call-broker");
    await click("disk has become slow");
    await click("b1");
    await shows("With your cause");
    assert.equal(await run("document.querySelector('.feedback a, .gauge')"), null);
    await click("b3");
    await picture("on-call");
    await click("Show me");
    await until("!document.getElementById('run').hidden", 60_000);
  },

  async "the panel keeps a damaged answer and the other answers"() {
    const answers = { "00-who-leads.toml": "[[faults", "04-linger.toml": 7 };
    await run(`localStorage["tribunal-learn"] = ${json(json({ answers }))}`);
    await visit("#learn/00-who-leads");
    await shows("invalid TOML");
    assert.deepEqual((await stored()).answers, { "00-who-leads.toml": "[[faults" });
    assert.ok(await run(`Object.values(localStorage).includes(${json(json({ answers }))})`));
  },

  async "the panel grades a pack, whose answers stay out of the page"() {
    for (const [name, text] of Object.entries(PACK)) {
      mkdirSync(dirname(join(directory, "pack", name)), { recursive: true });
      writeFileSync(join(directory, "pack", name), text);
    }
    const page = tribunal("open", "--print-page", "--pack", "pack");
    assert.ok(page.includes("my-shop-sale") && !page.includes("CLASSIFIED") && !page.includes(MARKUP));
    if (isSingleFile) {
      const built = readFileSync(new URL(address), "utf8");
      const file = join(directory, "class.html");
      writeFileSync(file, page.slice(0, page.lastIndexOf("</body>")) + built.slice(built.lastIndexOf('<script type="text/plain" id="module">')));
      return solvePack(`file://${file}`);
    }
    const server = spawn(program, ["open", "--no-browser", "--pack", "pack"], { cwd: directory });
    try {
      await solvePack(String(await once(server.stdout, "data")).split("#")[0]);
    } finally {
      server.kill();
    }
  },
};
