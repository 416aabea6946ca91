// Tests the editor, dropped files and exported walkthroughs.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { DESKTOP, PHONE, browser, click, directory, drop, finish, hasHash, idle, isSingleFile, json, picture, program, run, shows, textOf, until, visit } from "./harness.mjs";

const MARKUP = "</script><img src=x onerror=failures.push(1)>";
const SCENARIO = `name = "own"
story = ${json(MARKUP)}
duration = "4s"
profile = "fast"
cluster = { brokers = 2 }
topics = [{ name = "events" }]
producers = [{ id = "app", topic = "events", send = [{ at = "1s", key = "<b>&amp;", value = ${json(MARKUP)} }] }]
consumers = [{ id = "reader", group = ${json(MARKUP)}, topics = ["events"], config = { "auto.offset.reset" = "earliest" } }]
lesson = { title = ${json(MARKUP)} }
`;

const tribunal = (...words) => spawnSync(program, words, { cwd: directory, encoding: "utf8" });
const write = (text) => run(`((area) => { area.value = ${text}; area.dispatchEvent(new Event("input")); })(document.getElementById("text"))`);

async function assertStaysText() {
  await shows(MARKUP);
  await finish();
  await until("document.querySelector('#panels svg').textContent.includes('<b>&amp;')");
  await click("reader");
  assert.deepEqual(await run("[document.querySelectorAll('#run img, #menu img').length, failures]"), [0, []]);
}

export default {
  async "a dropped scenario opens, and its names stay text in the page and in an exported file"() {
    await visit("");
    await drop("own.toml", json(SCENARIO));
    await hasHash(/^#own\.toml\?.*toml=/);
    await assertStaysText();
    await click("Close");
    await click("Share");
    await click("Download this walkthrough");
    writeFileSync(join(directory, "own.html"), await until("window.downloaded"));
    await visit("", pathToFileURL(join(directory, "own.html")).href);
    await assertStaysText();
  },

  async "a dropped trace opens and survives reloading, and a bad file changes nothing"() {
    tribunal("run", "06-lost-ack", "--seed", "4", "--trace", "failure.trace");
    const bytes = `Uint8Array.from(atob("${readFileSync(join(directory, "failure.trace"), "base64")}"), (it) => it.charCodeAt(0))`;
    await visit("#museum");
    await drop("failure.trace", bytes);
    const link = await hasHash(/^#failure\.trace\?at=/);
    const first = await textOf("#panels .caption");
    const files = [[`${bytes}.slice(0, 999)`, "failure.trace: the"], ["new Uint8Array(33 << 20)", "too large"], ["new Uint8Array(9)", "neither a scenario nor a trace"]];
    for (const [contents, message] of files) {
      await drop("failure.trace", contents);
      await shows(message);
    }
    await visit(link);
    assert.equal(await textOf("#panels .caption"), first);
    await visit("#absent.trace");
    await shows("drop the file");
  },

  async "the program exports a walkthrough that works offline at both sizes"() {
    assert.equal(tribunal("export", "r1-truncate-hw", "--html", "-o", "exhibit.html").status, 0);
    for (const size of [DESKTOP, PHONE]) {
      await browser.size(...size);
      await visit("", pathToFileURL(join(directory, "exhibit.html")).href);
      await finish();
      await picture(`exported-${size[0]}`);
      await until("document.querySelector('#panels svg .record.lost')");
      assert.deepEqual(await run("performance.getEntriesByType('resource').map(({ name }) => name).filter((it) => !it.startsWith('data:'))"), []);
      assert.ok(await run("document.documentElement.scrollWidth <= innerWidth"));
    }
  },

  async "a mistake in a scenario is shown at its line, the draft is kept, and the corrected text runs"() {
    await visit("#06-lost-ack");
    await click("Share");
    await click("Edit the scenario");
    await write("area.value.replace('crash = ', 'crush = ')");
    await visit(await run("location.hash"));
    await click("Run");
    await shows("crush");
    await picture("mistake");
    assert.equal(await run("text.value.slice(text.selectionStart, text.selectionEnd)"), "crush");
    assert.equal(await run("text.value.split('\\n')[document.querySelector('.wrong').textContent - 1].slice(0, 5)"), "crush");
    await write("area.value.replace('crush = ', 'crash = ').replace('1.284s', '1.3s')");
    await click("Run");
    await visit(await hasHash(/^#lost-ack\.toml\?.*toml=/));
    await finish();
    assert.match(await textOf("#steps"), /1\.300s/);
  },

  async "a run that is too large ends or is stopped, and the page continues"() {
    // The program has more memory, and no button that stops it.
    if (!isSingleFile) return;
    const large = (bytes, until) => `name = "large"\nduration = "1h"\nprofile = "fast"\n[cluster]\nbrokers = 1\n[[topics]]\nname = "orders"\n
      [[producers]]\nid = "p1"\ntopic = "orders"\nload = { rate = 100, from = "1s", until = "${until}s", value-bytes = ${bytes} }\n`;
    await visit("#edit/06-lost-ack");
    await write(json(large(10, 3_000)));
    await run("document.getElementById('editor-run').click()");
    await click("Stop");
    await shows("The run was stopped.");
    await write(json(large(900_000, 45)));
    await run("document.getElementById('editor-run').click()");
    await until("/more memory/.test(document.getElementById('notice').innerText)", 90_000);
    await idle();
    await click("Discard my changes");
    await shows("Acknowledgments");
  },
};
