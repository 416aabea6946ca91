// The playground in a real browser: node web/test/play.mjs PROGRAM [ADDRESS]. The default address is web/dist/index.html, opened
// without a server. PICTURES=DIRECTORY saves screenshots.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { start } from "./chromium.mjs";

const [program, address = new URL("../dist/index.html", import.meta.url).href] = process.argv.slice(2);
const browser = await start();
const { run, until, key, open } = browser;
const picture = (name) => process.env.PICTURES && browser.picture(`${process.env.PICTURES}/play-${name}.png`);
const shows = (words) => until(`document.body.innerText.includes(${JSON.stringify(words)})`, 60_000);
const control = (words) => `[...document.querySelectorAll("#playground button")]
  .filter((it) => it.checkVisibility() && (!document.querySelector("dialog[open]") || it.closest("dialog")))
  .find((it) => (it.ariaLabel ?? it.innerText).includes(${JSON.stringify(words)}))`;

async function visit(fragment) {
  await open("about:blank");
  await open(`${address}${fragment}`);
  await until("!document.getElementById('playground').hidden && playReply");
}

/** Clicks a visible button with the mouse, and waits for the reply. */
async function click(words) {
  await until(`${control(words)} !== undefined`);
  const [x, y] = await run(`((it) => {
    it.scrollIntoView({ block: "nearest" });
    const { left, top, width, height } = it.getBoundingClientRect();
    return [left + width / 2, top + height / 2];
  })(${control(words)})`);
  for (const type of ["mousePressed", "mouseReleased"]) await browser.call("Input.dispatchMouseEvent", { type, x, y, button: "left", clickCount: 1 });
  await until("pending === 0");
}

async function select(name, value) {
  await run(`((list) => {
    list.selectedIndex = [...list.options].findIndex(({ text }) => text.split(" ")[0] === "${value}");
    list.dispatchEvent(new Event("change"));
  })(document.querySelector('select[data-name="${name}"]'))`);
  await until("pending === 0");
}

async function loseRecord() {
  await select("acks", "1");
  await click("Open the menu of b1");
  await picture("menu");
  await click("Cut b1 off from b2 and b3");
  await click("partition 0, leader b1");
  await shows("2 acknowledged");
  await click("Open the menu of b1");
  await click("Crash b1");
  await shows("The record was acknowledged but is lost");
}

const tests = {
  async "a record is lost, and a replay with acks=all keeps it"() {
    await visit("#play");
    await shows("c1 processes");
    await click("Add a consumer to warehouse");
    await shows("partition 2 moves from c1 to c2");
    await shows("kafka-console-consumer.sh");
    await picture("rebalanced");
    await loseRecord();
    await click("Why?");
    await shows("b1 crashes");
    await picture("why");
    await select("acks", "all");
    await click("Replay my actions");
    for (let count = 0; count < 3; count += 1) await click("Faster");
    await shows("Make the same actions harmless. With acks=all");
    assert.ok(!(await run("document.getElementById('play-totals').innerText")).includes("lost"));
  },

  async "the saved file and the link replay with the hash of the program"() {
    await visit("#play");
    await shows("1 acknowledged");
    await loseRecord();
    await click("Pause");
    await run("download = (file) => { window.saved = file.text }");
    await click("Save as a scenario");
    const directory = mkdtempSync(join(tmpdir(), "tribunal-play-"));
    const file = join(directory, "playground.toml");
    writeFileSync(file, await until("window.saved"));
    const native = JSON.parse(spawnSync(program, ["run", file, "--json"], { encoding: "utf8" }).stdout);
    assert.equal(native.checks.find(({ name }) => name === "any-ack-durable").status, "violated");
    // The page built by `web/build` runs the file in its own WebAssembly module.
    if (address.startsWith("file:")) {
      const [, packed] = /<script type="text\/plain" id="module">([^<]+)</.exec(readFileSync(new URL(address), "utf8"));
      const wasm = new WebAssembly.Instance(new WebAssembly.Module(gunzipSync(Buffer.from(packed, "base64")))).exports;
      const text = readFileSync(file);
      const at = wasm.room(text.length);
      new Uint8Array(wasm.memory.buffer, at, text.length).set(text);
      assert.equal(BigInt.asUintN(64, wasm.hash(1n)), BigInt(`0x${native.hash.replace(/^0x/, "")}`));
    }
    rmSync(directory, { recursive: true });
    const diagram = await run("playReply.says");
    await click("Copy a link");
    await visit(`#${(await until("copied")).split("#")[1]}`);
    await shows("1 lost");
    const withoutTime = (text) => text.replace(/\d+\.\d{3}s/, "");
    assert.equal(withoutTime(await run("playReply.says")), withoutTime(diagram));
  },

  async "the keyboard alone is enough"() {
    await visit("#play");
    await key(" ");
    await shows("paused");
    await run(`${control("b2 …")}.focus()`);
    await key("Enter");
    await until("document.activeElement.innerText === 'Crash b2'");
    await key("Enter");
    await shows("b2 crashes");
    assert.match(await run("document.activeElement.innerText"), /^b2 …/, "the focus returns to the menu");
    await key("ArrowRight");
    await key("u");
    await shows("Undone: Crash b2");
  },

  async "errors are shown, and a key stays text"() {
    await visit("#play");
    await select("replication factor", "4");
    await shows("INVALID_REPLICATION_FACTOR");
    await until(`document.querySelector('select[data-name="replication factor"]').value === "3"`);
    await click("Send another key");
    await until("document.activeElement.tagName === 'INPUT'");
    await browser.call("Input.insertText", { text: "<i>&amp;" });
    await key("Enter");
    await shows('"<i>&amp;"');
    await until("playSvg.textContent.includes('<i>&amp;')");
    await visit("#play/storm");
    await shows("cannot run [chaos]");
  },

  async "the welcome stays, and a solution appears only on request"() {
    await visit("#play");
    await shows("c1 processes");
    await shows("Welcome!");
    await click("Dismiss");
    await until("!playReply.display.notice");
    await click("Leave a consumer with nothing to do");
    assert.ok(!(await run("document.body.innerText")).includes("Keep adding consumers"));
    await click("Show the solution");
    await shows("Keep adding consumers");
  },

  async "a run continues in the playground"() {
    await visit("#play");
    await run("location.hash = '06-lost-ack?at=1.204s'");
    await until("shown && !document.getElementById('run').hidden");
    await key("p");
    await shows("Playground: lost-ack");
    assert.ok(Math.abs((await run("playReply.display.times[1]")) - 1204) < 30);
  },

  async "a phone shows one menu at a time without scrolling sideways"() {
    await browser.size(390, 780, 2);
    await visit("#play");
    await click("Consumers");
    await click("Add a consumer to warehouse");
    await shows("c2 joins");
    assert.equal(await run("[...document.querySelectorAll('#playground section')].filter((it) => it.checkVisibility()).length"), 1);
    assert.ok(await run("document.documentElement.scrollWidth <= innerWidth"));
    await picture("phone");
  },
};

let failed = 0;
// A headless browser has no clipboard, and no user who could confirm that a session may be discarded.
const source = `window.copied = ""; navigator.clipboard.writeText = async (text) => { copied = text; };
  addEventListener("beforeunload", (event) => event.stopImmediatePropagation(), true);`;
await browser.call("Page.addScriptToEvaluateOnNewDocument", { source });
await browser.size(1280, 800);
for (const [name, test] of Object.entries(tests)) {
  if (!name.includes(process.env.ONLY ?? "")) continue;
  try {
    await test();
    console.log(`ok: ${name}`);
  } catch (error) {
    failed += 1;
    console.log(`FAILED: ${name}\n${error.stack}`);
  }
}
await browser.stop();
process.exit(failed === 0 ? 0 : 1);
