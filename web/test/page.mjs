// The page in a real browser: node web/test/page.mjs [ADDRESS]. Default: web/dist/index.html from its folder, without a server.
// It prints how long the page takes. PICTURES=folder writes pictures of it.

import assert from "node:assert/strict";
import { start } from "./chromium.mjs";

const address = process.argv[2] ?? new URL("../dist/index.html", import.meta.url).href;
const browser = await start();
const { run, until, key, open } = browser;
/** The text of the frame, when it has its final size. */
const rows = async () => {
  await run("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))");
  await until("pending === 0 && frame.children.length === size.rows");
  return run("document.getElementById('frame').innerText");
};
const link = () => until("shown && location.hash === '#' + shown.link && location.hash");
const press = (id) => run(`document.getElementById('${id}').click()`);
const said = (words) => until(`document.getElementById('says').textContent.includes(${JSON.stringify(words)})`);
const told = (words) => until(`document.getElementById('message').innerText.includes(${JSON.stringify(words)})`);
const picture = (name) => process.env.PICTURES && browser.picture(`${process.env.PICTURES}/${name}.png`);

/** Opens a link in a new page: another fragment alone would keep the page. */
async function visit(fragment) {
  await open("about:blank");
  await open(`${address}${fragment}`);
  await until("shown?.rows.length > 10 && !document.getElementById('run').hidden");
}

/** The same for a picture. */
async function watch(fragment) {
  await open("about:blank");
  await open(`${address}${fragment}`);
  await until("picture && !document.getElementById('picture').hidden");
}

const ends = (fragment, words) => until(`location.hash.startsWith("${fragment}") && steps.at(-1).text.includes("${words}")`);
const target = (label) => `futures[0].svg.querySelector('[aria-label="${label}"]:not([hidden])')`;

/** A click of the mouse on a part of the picture, beside the records of a machine. */
async function click(label) {
  const [x, y] = await run(`(({ left, top, width, height }) => [left + width / 2, top + height / ${label.startsWith("Crash") ? 5 : 2}])(${target(label)}.getBoundingClientRect())`);
  for (const type of ["mousePressed", "mouseReleased"]) await browser.call("Input.dispatchMouseEvent", { type, x, y, button: "left", clickCount: 1 });
}

/** Opens a page of the book and waits until it has loaded. */
async function read(page) {
  await open("about:blank");
  await open(new URL(`book/${page}`, address).href);
  await until("document.readyState === 'complete' && document.getElementById('chapters')");
}

/** Returns an expression that is true if an element is visible in the window and is not covered. */
const inView = (selector) => `((element) => {
  const { left, top, width, height } = element.getBoundingClientRect();
  return element.contains(document.elementFromPoint(left + width / 2, top + height / 2));
})(document.querySelector(${JSON.stringify(selector)}))`;

/** Clicks an element with the mouse, which also works when the page's scripts are disabled. */
async function tap(selector) {
  await until(inView(selector));
  const { x, y, width, height } = await run(`document.querySelector(${JSON.stringify(selector)}).getBoundingClientRect().toJSON()`);
  const place = { x: x + width / 2, y: y + height / 2, button: "left", clickCount: 1 };
  for (const type of ["mousePressed", "mouseReleased"]) await browser.call("Input.dispatchMouseEvent", { type, ...place });
}

/** A key, until the frame after it is drawn. Returns the milliseconds. */
const step = (name) => run(`(async () => {
  const from = performance.now();
  const before = shown;
  document.body.dispatchEvent(new KeyboardEvent("keydown", { key: "${name}", bubbles: true }));
  while (shown === before) await new Promise((done) => setTimeout(done));
  return performance.now() - from;
})()`);

const only = process.env.ONLY;
const tests = {
  async "a story opens from the list, and a key goes on"() {
    await open(`${address}#stories`);
    await until("document.querySelectorAll('#list a').length > 70");
    await picture("list");
    await run("document.querySelector('a[href=\"#06-lost-ack\"]').click()");
    await said("A leader is partitioned from its followers");
    assert.match(await rows(), /Topic orders/, "the first frame shows the Flow view");
    await key("ArrowRight");
    await key("ArrowRight");
    await said('shop writes "Alice" to partition 0');
    await picture("desktop");
  },

  async "a question is answered"() {
    await visit("#06-lost-ack");
    await key("n");
    await key("n");
    await said("Question" && "? a: ");
    await picture("question");
    // By its button, as on a phone.
    await run("document.querySelector('#keys button[data-name=a]').click()");
    await until("/^(Correct|Incorrect)/.test(document.getElementById('says').textContent)");
  },

  async "a fault is added, and its link shows the same frame"() {
    await visit("#00-tour?at=2.2s&view=cluster");
    await key("f");
    await said("What if");
    await picture("what-if");
    await key("Enter");
    await until("shown.link.includes('fault=')");
    await key("ArrowRight");
    await until("shown.link.includes('&at=')");
    const there = await link();
    const frame = await rows();
    assert.match(there, /^#00-tour\?fault=at=/);
    // The address of a page on this computer works for nobody else.
    await press("copy-link");
    await told("the equivalent command was copied");
    assert.match(await run("copied"), /^tribunal watch 00-tour --fault /);
    await run("document.querySelector('meta[name=public-address]').content = 'https://example.org/t/'");
    await press("copy-link");
    await until("copied.startsWith('https:')");
    assert.equal(await run("copied"), `https://example.org/t/${there}`);
    await press("copy-command");
    await until("copied.startsWith('tribunal watch 00-tour --fault ')");
    await visit(there);
    assert.equal(await rows(), frame);
  },

  async "a mistake in a scenario is shown at its line, and the mended one runs"() {
    await visit("#06-lost-ack");
    await press("edit");
    await until("document.getElementById('text').value.includes('crash = ')");
    await run("text.value = text.value.replace('crash = ', 'crush = ')");
    await press("again");
    await told("crush");
    await picture("mistake");
    assert.equal(await run("text.value.slice(text.selectionStart, text.selectionEnd)"), "crush");
    assert.equal(await run("text.value.split('\\n')[document.querySelector('.wrong').textContent - 1].slice(0, 5)"), "crush");
    await run("text.value = text.value.replace('crush = ', 'crash = ').replace('1.284s', '1.3s')");
    await press("again");
    const there = await until("shown.link.includes('&toml=') && !document.getElementById('run').hidden && shown.link");
    const frame = await rows();
    await visit(`#${there}`);
    assert.equal(await rows(), frame);
    await press("copy-command");
    await told("needs the file lost-ack.toml");
  },

  async "a scenario of one's own begins from the list"() {
    await open("about:blank");
    await open(`${address}#stories`);
    await until("document.querySelectorAll('#list a').length > 70");
    await press("edit");
    await until("text.value.includes('[cluster]')");
    await run("text.value = 'name = \"calm\"\\nduration = \"1s\"\\n[cluster]\\nbrokers = 1\\n'");
    await press("again");
    await until("shown?.command.startsWith('tribunal watch calm.toml')");
    assert.match(await link(), /^#calm\.toml\?/);
  },

  async "an exercise is graded, and the answer stays"() {
    await open("about:blank");
    await open(`${address}#learn`);
    await until("document.querySelectorAll('#course a').length > 20");
    await picture("exercises");
    await open("about:blank");
    await open(`${address}#learn/00-who-leads`);
    await until("document.getElementById('answer').value.includes('crash')");
    await press("check");
    await until("document.querySelector('#result .missed')");
    await picture("exercise");
    await run("answer.value += '\\n[[faults]]\\nat = \"8s\"\\ncrash = \"b1\"\\n'");
    await press("check");
    await until("document.getElementById('result').innerText.includes('Passed.')");
    await run("document.querySelector('#result a')?.click()");
    await open("about:blank");
    await open(`${address}#learn/00-who-leads`);
    await until("document.getElementById('answer').value.includes('b1')");
  },

  async "a browser without WebAssembly is told so"() {
    if (!address.startsWith("file:")) return;
    const { identifier } = await browser.call("Page.addScriptToEvaluateOnNewDocument", { source: "delete window.WebAssembly" });
    await open("about:blank");
    await open(address);
    await told("This browser does not support WebAssembly, so this page can show only the first animation.");
    await until("clock > 300");
    await picture("no-webassembly");
    await browser.call("Page.removeScriptToEvaluateOnNewDocument", { identifier });
  },

  async "a bad link is explained, and the stories are there"() {
    for (const [bad, words] of [["06-lost-hack", "did you mean"], ["06-lost-ack?at=99999", "there is no step 99999"]]) {
      await open("about:blank");
      await open(`${address}#${bad}`);
      await told(words);
      await until("document.querySelectorAll('#list a').length > 70 && !document.getElementById('list').hidden");
    }
  },

  async "a button does what its key does, and the focus stays on it"() {
    await visit("#06-lost-ack?view=logs");
    await run("document.querySelector('#keys button[data-name=\"→ l\"]').focus()");
    await key("Enter");
    await said("shop receives the acknowledgment for offset 0");
    assert.equal(await run("document.activeElement.dataset.name"), "→ l");
  },

  async "a setting is tried by buttons and taken back, and Back stays on the page"() {
    await visit("#06-lost-ack");
    const tap = (name) => run(`document.querySelector('#keys button[data-name="${name}"]').click()`);
    await tap("f");
    await said("What if");
    await tap("Enter");
    await until("shown.link.includes('set=producer.shop.acks=all')");
    await picture("futures");
    await link();
    await run("history.back()");
    await until("location.hash.startsWith('#06-lost-ack') && !shown.link.includes('set=')");
    await tap("f");
    await said("What if");
    await tap("Enter");
    await until("shown.link.includes('set=')");
    await tap("u");
    await until("!shown.link.includes('set=')");
    await visit("#06-lost-ack?at=1.3s");
    await run("history.back()");
    await until("!document.getElementById('list').hidden");
  },

  async "an event and a record can be tapped"() {
    await visit("#06-lost-ack?at=1.3s&view=logs");
    // The numbers of steps change with the cluster's traffic: the frame has this one.
    const [, crash] = (await rows()).match(/#(\d+) .*fault: 1\.284s crash/);
    await key("ArrowLeft");
    await key("ArrowLeft");
    await until(`!shown.link.includes('at=${crash}')`);
    await rows();
    const tap = (words) => run(`(() => {
      const piece = [...frame.querySelectorAll("span")].find((span) => span.textContent.includes(${JSON.stringify(words)}));
      const { left, top, width, height } = piece.getBoundingClientRect();
      const at = { clientX: left + width / 2, clientY: top + height / 2, bubbles: true };
      piece.dispatchEvent(new MouseEvent("click", at));
    })()`);
    await tap("fault: 1.284s crash");
    await until(`shown.link.endsWith('at=${crash}&view=logs')`);
    await tap("Bob=5");
    await until("shown.link.includes('follow=orders-0')");
  },

  async "it fits a phone, and light and dark"() {
    for (const scheme of ["dark", "light"]) {
      await browser.scheme(scheme);
      for (const [name, width, height] of [["landscape", 844, 390], ["upright", 390, 844], ["wide", 1920, 1080]]) {
        await browser.size(width, height);
        await visit("#06-lost-ack?at=1.3s");
        await until("frame.children.length === size.rows");
        assert.ok(await run("document.documentElement.scrollWidth <= innerWidth"), `${name} is too wide`);
        assert.ok((await rows()).includes("Topic orders"), `${name} shows no log`);
        await picture(`${name}-${scheme}`);
      }
    }
    await browser.size(1280, 800);
  },

  async "a run that is too large ends or is stopped, and the page goes on"() {
    // The program has more memory, and no button that stops it.
    if (!address.startsWith("file:")) return;
    await visit("#06-lost-ack?at=1.2s");
    const before = await run("shown.link");
    const large = (bytes, until) => `name = "large"\nduration = "1h"\n[cluster]\nbrokers = 1\n[[topics]]\nname = "orders"\n
      [[producers]]\nid = "p1"\ntopic = "orders"\nload = { rate = 100, from = "1s", until = "${until}s", value-bytes = ${bytes} }\n`;
    await press("edit");
    await until("text.value.includes('crash = ')");
    await run(`text.value = ${JSON.stringify(large(10, 3_000))}`);
    await press("again");
    await until("document.querySelector('#message button')");
    await run("document.querySelector('#message button').click()");
    await told("The run was stopped.");
    await run(`text.value = ${JSON.stringify(large(900_000, 45))}`);
    await press("again");
    await until("/more memory/.test(document.getElementById('message').innerText)", 90_000);
    await press("close");
    await until(`shown?.link === ${JSON.stringify(before)}`);
    await key("ArrowRight");
    await until(`shown.link !== ${JSON.stringify(before)} && shown.link.startsWith('06-lost-ack?at=')`);
  },

  async "the picture moves, and what its reader does changes the end"() {
    await watch("");
    await until("clock > 300");
    await run("goTo(length(), false)");
    assert.match(await run("futures[0].told.textContent"), /is lost/);
    await press("what-if");
    await ends("#picture?acks=all", "is safe");
    await run("history.back()");
    await ends("", "is lost");
    // The leader crashes before Bob orders.
    await run("goTo(2500, false)");
    await click("Crash b3");
    await ends("#picture?crash=b3@", "is safe");
    await picture("struck");
    await press("undo");
    await ends("#picture", "is lost");
    await run("goTo(2500, false)");
    await click("Cut the link between the shop and b3");
    await ends("#picture?cut=p1,b3@", "is safe");
    // The address alone has it all.
    const [there, story] = await run("[location.hash, $('sentences').textContent]");
    await watch(there);
    assert.equal(await run("$('sentences').textContent"), story);
    await press("inside");
    await until("shown?.command.includes('--fault') && !document.getElementById('run').hidden");
  },

  async "a record is followed by a click, and a machine is crashed by keys"() {
    await watch("");
    await run("goTo(9000, false)");
    await click("Follow Alice’s order");
    await ends("#picture?follow=1", "Alice’s order is safe");
    await run(`goTo(2500, false); ${target("Crash b1")}.focus()`);
    await key("Enter");
    await until("location.hash.includes('crash=b1@') && $('undo').textContent === 'Undo: b1 crashed'");
  },

  async "the list shows each lesson's title and a frame of its run"() {
    await open("about:blank");
    await open(`${address}#stories`);
    await until("document.querySelector('a[href=\"#picture/02-grow\"]') && $('list').innerText.includes('Keys and partitions')");
    await until("document.querySelector('#list img[data-name=\"02-grow\"]').naturalWidth > 0");
  },

  async "a click in a lesson's animation crashes a broker, and both settings can be compared"() {
    await watch("#picture/05-pull");
    await run("goTo(steps[1].until - 5, false)");
    await click("Crash b1");
    await until("location.hash.includes('crash=b1@') && steps.some((step) => step.text.startsWith('b1 crashes'))");
    await watch("#picture/09-slow-poll?rule=2&both");
    await run("goTo(length(), false)");
    assert.deepEqual(await run("futures.map(({ told }) => told.textContent.includes('repeated'))"), [true, false]);
  },

  async "a single replica does not look safer than three"() {
    await watch("#picture?copies=1");
    await ends("#picture?copies=1", "is lost");
  },

  async "both futures have one clock, on a phone too"() {
    for (const [width, height] of [[1280, 800], [390, 844]]) {
      await browser.size(width, height);
      await watch("#picture?both");
      await run("goTo(length(), false)");
      assert.deepEqual(await run("futures.map(({ told }) => told.textContent.match(/lost|safe/)[0])"), ["lost", "safe"]);
      assert.ok(await run("$('picture').scrollWidth <= innerWidth && $('player').getBoundingClientRect().bottom <= innerHeight"), "it fits");
      await picture(`both-${width}`);
    }
    await browser.size(1280, 800);
  },

  async "with reduced motion nothing starts, and each sentence shows its result"() {
    await browser.call("Emulation.setEmulatedMedia", { features: [{ name: "prefers-reduced-motion", value: "reduce" }] });
    await watch("");
    const seen = (part) => run(`[...futures[0].svg.querySelectorAll("${part}")].filter((one) => getComputedStyle(one.parentNode).opacity > 0.9).length`);
    assert.deepEqual([await run("isMoving"), await seen(".rec.hero")], [false, 0]);
    await key("ArrowRight");
    await key("ArrowRight");
    assert.deepEqual([await seen(".rec.hero"), await seen(".arrow")], [2, 1], "Bob's order is in the shop and in the leader");
    await browser.call("Emulation.setEmulatedMedia", { features: [] });
  },

  async "an address of another version is one sentence above the first picture"() {
    await watch("#picture?speed=2");
    await told("another version of Tribunal. This version does not recognize `speed=2`.");
    await picture("another-version");
  },

  async "the way in leads through the book, whose search finds a page"() {
    await watch("");
    await run("document.querySelectorAll('#door a')[1].click()");
    await until("document.querySelector('h1')?.textContent.includes('What is Kafka') && !document.getElementById('search').hidden");
    const questions = {
      "my consumer reads twice": "03-commit-crash.html",
      "which settings has a scenario": "scenario-format.html",
      "how do I start": "preface.html",
      "what does healthy check": "checks.html",
    };
    for (const [question, page] of Object.entries(questions)) {
      await key("Escape");
      await key("/");
      await run("document.activeElement.select()");
      await browser.call("Input.insertText", { text: question });
      await until(`document.querySelector("#search input").value === ${JSON.stringify(question)} && document.querySelector("#search a")`);
      const found = await run("[...document.querySelectorAll('#search a')].slice(0, 3).map((link) => link.href.split('/book/')[1].split('#')[0])");
      assert.ok(found.includes(page), `${question}: ${found}`);
    }
    await picture("search");
    await key("ArrowDown");
    const chosen = await run("document.activeElement.href");
    await key("Enter");
    await until(`location.href === ${JSON.stringify(chosen)}`);
  },

  async "the book's sidebar shows the current page and follows the section that is being read"() {
    await read("museum/s16-epoch-cleaned-away.html");
    await until(inView("nav [aria-current=page]"));
    assert.equal(await run("scrollY"), 0, "only the sidebar scrolls");
    await read("13-transactions.html");
    const sections = await run("[...document.querySelectorAll('main h2, main h3')].map((heading) => heading.id)");
    assert.ok(sections.length > 5);
    const marked = "[...document.querySelectorAll('#outline [aria-current]')].map((link) => link.hash).join()";
    assert.equal(await run(marked), "");
    for (const id of [...sections, sections[0]]) {
      await run(`document.getElementById("${id}").scrollIntoView()`);
      await until(`${marked} === "#${id}" && ${inView("#outline [aria-current]")}`);
    }
    await picture("book-sidebar");
  },

  async "on a phone, the book's sidebar opens from a button, with or without scripts"() {
    await browser.size(390, 844);
    try {
      for (const isDisabled of [false, true]) {
        await browser.call("Emulation.setScriptExecutionDisabled", { value: isDisabled });
        await read("06-lost-ack.html#the-verdict");
        assert.equal(await run("document.getElementById('search').hidden"), isDisabled);
        assert.equal(await run("document.getElementById('chapters').checkVisibility()"), false);
        assert.ok(await run("document.documentElement.scrollWidth <= innerWidth"), "the page does not scroll sideways");
        await tap(".menu button");
        await tap('#outline a[href="#predict-first"]');
        if (isDisabled) await tap(".menu button");
        await until(`!document.getElementById("chapters").checkVisibility() && ${inView("#predict-first")}`);
        const answer = "#predict-first ~ details:not(.rest)";
        const visible = () => run(`["${answer} li", "#the-trace + p"].map((part) => document.querySelector(part).checkVisibility())`);
        assert.deepEqual(await visible(), [false, true], "only the answer is hidden");
        await tap(`${answer} summary`);
        assert.deepEqual(await visible(), [true, true]);
      }
    } finally {
      await browser.call("Emulation.setScriptExecutionDisabled", { value: false });
      await browser.size(1280, 800);
    }
  },

  async "the book's highlighted code is legible in both color schemes"() {
    const luminance = (color) => {
      const channels = color.match(/\d+/g).map((value) => ((value / 255 + 0.055) / 1.055) ** 2.4);
      return 0.2126 * channels[0] + 0.7152 * channels[1] + 0.0722 * channels[2] + 0.05;
    };
    await read("06-lost-ack.html#the-source-code");
    for (const scheme of ["light", "dark"]) {
      await browser.scheme(scheme);
      const ground = luminance(await run("getComputedStyle(document.querySelector('pre')).backgroundColor"));
      const colors = await run("[...new Set([...document.querySelectorAll('pre, pre span')].map((token) => getComputedStyle(token).color))]");
      assert.equal(colors.length, 7, "plain text and each of the six roles have different colors");
      for (const color of colors) {
        assert.ok(Math.max(luminance(color) / ground, ground / luminance(color)) >= 4.5, `${color} has too little contrast (${scheme})`);
      }
      await picture(`book-code-${scheme}`);
    }
    await browser.call("Emulation.setEmulatedMedia", { features: [] });
  },

  // It only measures. The first animation draws six partitions, and the second draws two topics with twelve partitions in all.
  async "the picture is measured"() {
    await watch("");
    await until("performance.getEntriesByName('moves').length");
    const first = await run("performance.getEntriesByName('moves')[0].startTime");
    const rates = [];
    for (const link of ["#picture/15-which-broker", "#picture/quorum", "#picture?both"]) {
      await watch(link);
      rates.push(await run(`new Promise((done) => {
        const from = performance.now();
        const count = (frames) => (performance.now() - from < 3000 ? requestAnimationFrame(() => count(frames + 1)) : done(Math.round(frames / 3)));
        count(0);
      })`));
    }
    console.log(`  the first record moves after ${Math.round(first)} ms; ${rates[0]} frames a second, with two topics ${rates[1]}, with two futures ${rates[2]}`);
    assert.ok(first > 0 && rates.every((rate) => rate > 0));
  },

  // It only measures: a busy machine would fail a limit.
  async "a step is measured"() {
    await visit("#06-lost-ack");
    const ready = await run("performance.measure('ready', { start: 0, end: 'drawn' }).duration");
    const steps = [];
    for (let count = 0; count < 40; count += 1) steps.push(await step(count % 2 ? "ArrowLeft" : "ArrowRight"));
    steps.sort((one, other) => one - other);
    console.log(`  first frame after ${Math.round(ready)} ms; a step takes ${steps[20].toFixed(1)} ms, the slowest ${steps[39].toFixed(1)} ms`);
    assert.ok(ready > 0 && steps[20] > 0);
  },
};

let failed = 0;
// A headless browser has no clipboard.
const source = "window.copied = ''; navigator.clipboard.writeText = async (text) => { copied = text; }";
await browser.call("Page.addScriptToEvaluateOnNewDocument", { source });
await browser.size(1280, 800);
for (const [name, test] of Object.entries(tests)) {
  if (only && !name.includes(only)) continue;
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
