// Tests the playground.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { address, browser, click, directory, go, isSingleFile, key, picture, program, run, shows, textOf, until, visit } from "./harness.mjs";

const totals = (pattern) => until(`${pattern}.test(document.getElementById("play-totals").textContent)`, 60_000);

async function choose(...labels) {
  for (const label of labels) await click(label);
}

async function loseRecord() {
  await visit("#play");
  await totals(/1 acknowledged/);
  await choose("shop", "acks", "1");
  await choose("b1", "Cut b1 off from b2 and b3");
  await choose("shop", "partition 0, leader b1");
  await totals(/2 acknowledged/);
  await choose("b1", "Crash b1");
  await shows("kill -9");
  await totals(/1 lost/);
}

export default {
  async "a record is lost in the playground, and a replay with acks=all keeps it"() {
    await loseRecord();
    await click("Show the causes");
    await picture("play-why");
    await choose("shop", "acks", "all", "More", "Replay my actions");
    for (let count = 0; count < 3; count += 1) await key(">");
    await shows("Make the same actions harmless. With acks=all");
    await totals(/0 lost/);
  },

  async "the saved file and the link replay with the hash of the program"() {
    await loseRecord();
    await choose("Pause", "Share", "Download the session");
    const file = join(directory, "playground.toml");
    writeFileSync(file, await until("window.downloaded"));
    const native = JSON.parse(spawnSync(program, ["run", file, "--json"], { encoding: "utf8" }).stdout);
    assert.equal(native.checks.find(({ name }) => name === "any-ack-durable").status, "violated");
    // The page built by `web/build` runs the file in its own WebAssembly module.
    if (isSingleFile) {
      const [, packed] = /<script type="text\/plain" id="module">([^<]+)</.exec(readFileSync(new URL(address), "utf8"));
      const wasm = new WebAssembly.Instance(new WebAssembly.Module(gunzipSync(Buffer.from(packed, "base64")))).exports;
      const text = readFileSync(file);
      const at = wasm.room(text.length);
      new Uint8Array(wasm.memory.buffer, at, text.length).set(text);
      assert.equal(BigInt.asUintN(64, wasm.hash(1n)), BigInt(`0x${native.hash.replace(/^0x/, "")}`));
    }
    await choose("Share", "Copy a link");
    await visit(`#${(await until("copied")).split("#")[1]}`);
    await totals(/1 lost/);
  },

  async "a session and its challenges survive navigation and reloading"() {
    await visit("#play");
    await click("Choose a challenge");
    await click("Leave a consumer with nothing to do");
    assert.ok(!(await textOf("body")).includes("Keep adding consumers"));
    await click("Show the solution");
    await shows("Keep adding consumers");
    await choose("+ Consumer", "+ Consumer", "+ Consumer");
    await shows("kafka-console-consumer.sh");
    await until("/^1 of/.test(document.querySelector('#play-goal .eyebrow').textContent)", 60_000);
    await picture("play-solved");
    const hasFourth = "document.querySelector('#play-panels [aria-label=c4]')";
    await choose("Museum", "Playground");
    await until(hasFourth);
    await visit("#play");
    await until(`${hasFourth} && /^1 of/.test(document.querySelector('#play-goal .eyebrow').textContent)`);
    await click("Undo");
    await until(`!${hasFourth}`);
  },

  async "the buttons on the objects lose a record"() {
    await visit("#play");
    await totals(/1 acknowledged/);
    await choose("shop: Set acks=1", "b1: Disconnect", "Send an order");
    await totals(/2 acknowledged/);
    await click("b1: Crash");
    await shows("kill -9");
    await totals(/1 lost/);
  },

  async "the playground opens with a welcome and few controls"() {
    await visit("#play");
    await shows("Welcome!");
    // The first step adds a button.
    await shows("Show the causes");
    const controls = await run("[...document.querySelectorAll('#playground :is(button:not(.hotspot), input, select)')].filter((it) => it.checkVisibility() && !it.ariaLabel?.includes(': ')).length");
    assert.ok(controls <= 12, `${controls} controls besides those on the objects`);
    await picture("play");
  },

  async "errors are shown in the playground, and a key stays text"() {
    await visit("#play");
    await choose("Topic settings", "replication factor", "4");
    await shows("INVALID_REPLICATION_FACTOR");
    await choose("shop", "Send another key");
    await browser.call("Input.insertText", { text: "<i>&" });
    await key("Enter");
    await until("document.querySelector('#play-panels svg').textContent.includes('<i>&')");
    await go("play/storm");
    await shows("cannot run [chaos]");
  },

  async "a run continues in the playground"() {
    await visit("#06-lost-ack?at=1.204s");
    await choose("b3", "Continue in the playground");
    await shows("Playground: lost-ack");
    assert.match(await textOf("#play-clock"), /^1\.2 s/);
  },
};
