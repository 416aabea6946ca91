// Tests the start page, the lessons and the exercises.

import assert from "node:assert/strict";
import { DESKTOP, PHONE, address, browser, click, control, finish, forget, go, hasHash, idle, isSingleFile, json, key, open, picture, run, shows, textOf, until, visit } from "./harness.mjs";

const caption = () => textOf("#panels .caption");
const isMoving = "document.querySelector('#panels svg').getAnimations({ subtree: true }).length > 0";

async function stepTo(number) {
  await key("Home");
  for (let step = 0; step < number; step += 1) await key("ArrowRight");
  await idle();
}

export default {
  async "the start page plays, and a click on a broker or a link changes the end"() {
    await visit("");
    await until(isMoving);
    assert.match(await finish(), /is lost/);
    await click("What if Kafka waits");
    assert.match(await finish(), /is safe/);
    await run("history.back()");
    await until("location.hash.length <= 1");
    await idle();
    assert.match(await finish(), /is lost/);
    await stepTo(1);
    await click("b3");
    await shows("kill -9");
    await picture("menu");
    await click("Crash b3");
    assert.match(await finish(), /is safe/);
    await click("Undo the fault");
    assert.match(await finish(), /is lost/);
    await stepTo(1);
    await click("shop and b3");
    await click("Cut ");
    const link = await hasHash(/cut=/);
    const end = await finish();
    await visit(link);
    assert.equal(await finish(), end);
  },

  async "a click on a record follows it"() {
    await visit("");
    await stepTo(1);
    await click('"Alice" at offset 0');
    await click("Follow this record");
    assert.match(await finish(), /Alice’s order is safe/);
  },

  async "two runs are compared on one clock, on a phone too"() {
    for (const size of [DESKTOP, PHONE]) {
      await browser.size(...size);
      await visit("");
      await click("compare");
      assert.match(await finish(), /is lost.* \| .*is safe/);
      assert.ok(await run("document.documentElement.scrollWidth <= innerWidth"));
    }
  },

  async "the fix plays beside the original run, and each has its result"() {
    await visit("#06-lost-ack");
    await finish();
    await click("Try the fix");
    await finish();
    await picture("fix");
    assert.match(await textOf("#panels"), /acks=1.*✗ 1 record lost.*acks=all.*✓ No record lost/s);
  },

  async "the links of earlier releases open"() {
    const links = { "picture?acks=all": /is safe/, "picture?copies=1": /is lost/, "picture?cut=shop,b3@1.1s": /is safe/, "picture/09-slow-poll?rule=2&both": / \| / };
    for (const [link, end] of Object.entries(links)) {
      await visit(`#${link}`);
      assert.match(await finish(), end, link);
    }
    await go("06-lost-ack?at=1.204s");
    assert.equal(await textOf("#clock"), "1.204s");
    await go("06-lost-ack?moment=2");
    await shows("Skip the question");
    await go("stories");
    await until("document.querySelectorAll('#list a').length > 70");
  },

  async "leaving a page that is playing keeps the new address"() {
    await visit("");
    await until(control("Pause"));
    await go("museum");
    await run("new Promise((done) => setTimeout(done, 500))");
    assert.equal(await run("location.hash"), "#museum");
  },

  async "a bad link is explained, and the page that was open stays"() {
    await visit("#picture?speed=2");
    await shows("This version does not recognize `speed=2`.");
    await shows("Where did Bob’s order go?");
    await go("06-lost-ack?at=1.204s");
    const before = await caption();
    const links = { "06-lost-hack": "did you mean", "06-lost-ack?at=99999": "there is no step 99999", "a.toml?toml=abc": "corrupt", "learn/none": "no exercise" };
    for (const [link, words] of Object.entries(links)) {
      await go(link);
      await shows(words);
      await hasHash(/^#06-lost-ack\?at=(?!99999)/);
      assert.equal(await caption(), before);
    }
  },

  async "a lesson asks its question, keeps its step and leads to its exercise and chapter"() {
    await visit("#lessons");
    await until("document.querySelector('#list img[data-name=\"00-tour\"]').naturalWidth > 0");
    await picture("lessons");
    await click("Acknowledgments");
    for (let left = 40; left > 0 && (await run("document.getElementById('question').hidden")); left -= 1) await click("Next");
    await picture("question");
    const asked = await caption();
    await key("End");
    assert.equal(await caption(), asked, "the walkthrough waits for the answer");
    await run("document.querySelector('#question button').click()");
    await until("/Correct|Not quite/.test(document.getElementById('question').innerText)");
    await click("Watch what happens");
    const step = await caption();
    await click("Museum");
    await run("history.back()");
    await until(`!document.getElementById("run").hidden && document.querySelector("#panels .caption").innerText === ${json(step)}`);
    await visit(await run("location.hash"));
    assert.equal(await caption(), step, "reloading keeps the step");
    await visit("#lessons");
    await click("Continue: Acknowledgments");
    assert.equal(await caption(), step);
    await finish();
    await click("Exercise:");
    await hasHash(/^#learn\/06-durable/);
    await click("Read:");
    await until("location.pathname.endsWith('06-acknowledgments.html') && document.readyState === 'complete'");
    await visit("#lessons");
    await shows("✓ finished");
  },

  async "a wrong answer plays the run that refutes it, and a right answer stays"() {
    await visit("#learn/00-who-leads");
    await click("Run it unchanged");
    await click("Show me");
    await until("document.getElementById('play').innerText === 'Pause'");
    await picture("exercise");
    await until("document.getElementById('steps').textContent.includes('b2 crashes')");
    await click("Crash b1");
    await shows("Passed.");
    await visit("#learn/00-who-leads");
    await shows("Passed.");
    await go("learn");
    await shows("✓ passed");
    await click("Download a receipt");
    assert.match(await until("window.downloaded"), /00-who-leads/);
  },

  async "on a phone, the run of an exercise comes into view and stays there"() {
    await browser.size(...PHONE);
    await visit("#06-lost-ack");
    await finish();
    await click("Exercise:");
    await click("Run it unchanged");
    await click("Show me");
    const [position, step] = await run("[scrollY, document.getElementById('position').value]");
    await until(`document.getElementById("position").value > ${step}`);
    assert.ok(position > 0 && Math.abs((await run("scrollY")) - position) < 100);
  },

  async "the answers of an earlier release open, and damaged storage is kept"() {
    const answer = '# My notes\n[set]\n"producer.p1.acks" = "all"\n"topic.orders.min.insync.replicas" = 2\n';
    await forget();
    await run(`localStorage.setItem("tribunal-learn", ${json(json({ name: "", answers: { "06-durable.toml": answer }, passed: [], hints: {} }))})`);
    await run("localStorage.setItem('tribunal-progress', '{\"finished\": 3')");
    await visit("#learn/06-durable");
    assert.equal(await run("document.querySelector('#exercise [aria-pressed=true]').textContent"), "all");
    await click("Continue without a name");
    await shows("Passed.");
    assert.equal(await run("JSON.parse(localStorage['tribunal-learn']).answers['06-durable.toml']"), answer);
    // The served page reads all stored work at once, to import it.
    if (isSingleFile) await go("lessons");
    await shows("could not be read");
    assert.ok(await run("Object.values(localStorage).includes('{\"finished\": 3')"));
  },

  async "a message returns after a slow run has covered it"() {
    await forget();
    await run("localStorage.setItem('tribunal-learn', '{')");
    await visit("#learn/06-durable");
    await shows("could not be read");
    await click("Continue without a name");
    await idle();
    // Without the delay, every request counts as slow.
    await run(`{
      const start = setTimeout;
      window.setTimeout = (callback) => start(callback);
      const box = document.getElementById("notice");
      new MutationObserver(() => (window.wasCovered ||= box.innerText.includes("Running…"))).observe(box, { childList: true });
    }`);
    await click("all");
    await until("window.wasCovered");
    await idle();
    await shows("could not be read");
  },

  async "a failing seed with a requirement opens on its example and switches to its full run"() {
    await visit("#safe-settings?seed=7&require=retained,period=1s&set=producer.shop.acks=1");
    await hasHash(/^#safe-settings-lost-record\.toml\?.*toml=/);
    await shows("Show the full run");
    assert.match(await finish(), /lost/);
    await picture("example");
    await click("Show the full run");
    await hasHash(/^#safe-settings\?.*require=.*at=/);
    await shows("Show a small example");
    await picture("full-run");
    await key("m");
    await hasHash(/^#safe-settings-lost-record\.toml\?/);
  },

  async "a browser without WebAssembly is told so"() {
    if (!isSingleFile) return;
    const { identifier } = await browser.call("Page.addScriptToEvaluateOnNewDocument", { source: "delete window.WebAssembly" });
    try {
      await open("about:blank");
      await open(address);
      await shows("This browser does not support WebAssembly, so this page can show only the first animation.");
      await until(isMoving);
    } finally {
      await browser.call("Page.removeScriptToEvaluateOnNewDocument", { identifier });
    }
  },
};
