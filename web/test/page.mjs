// Tests the expert view and the book.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { address, browser, click, hasHash, idle, key, open, picture, program, run, shows, textOf, until, visit } from "./harness.mjs";

/** Returns the text of the frame when it has its final size. */
const rows = () => idle().then(idle).then(() => textOf("#frame"));
const said = (words) => until(`document.getElementById('says').textContent.includes(${JSON.stringify(words)})`);
const press = (name) => run(`document.querySelector('#keys button[data-name="${name}"]').click()`);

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

export default {
  async "the expert view opens at the step of the walkthrough, and returns to it"() {
    await visit("#06-lost-ack?at=1.204s");
    await click("Expert view");
    assert.match(await rows(), /★ leader[^]*1\.204s/);
    await picture("expert");
    await key("ArrowRight");
    await said("b3 crashes");
    await idle();
    await click("Back to the walkthrough");
    assert.match(await textOf("#panels .caption"), /b3 crashes/);
  },

  async "a question is answered in the expert view"() {
    await visit("#06-lost-ack?moment=2&view=flow");
    await said("? a: ");
    await press("a");
    await until("/^(Correct|Incorrect)/.test(document.getElementById('says').textContent)");
  },

  async "a fault is added in the expert view, and its link shows the same frame"() {
    await visit("#00-tour?at=2.2s&view=cluster");
    await key("f");
    await said("What if");
    await key("Enter");
    await hasHash(/fault=/);
    await key("ArrowRight");
    const frame = await rows();
    await click("Share");
    const there = await hasHash(/^#00-tour\?fault=at=.*&at=/);
    await click("Copy a link");
    await shows("It works only on this computer.");
    await run("document.querySelector('meta[name=public-address]').content = 'https://example.org/t/'");
    await click("Share");
    await click("Copy a link");
    assert.equal(await run("copied"), `https://example.org/t/${there}`);
    await click("Share");
    await click("Copy the terminal command");
    assert.match(await run("copied"), /^tribunal watch 00-tour --fault /);
    await visit(there);
    assert.equal(await rows(), frame);
  },

  async "a button does what its key does, and the focus stays on it"() {
    await visit("#06-lost-ack?view=logs");
    const before = await rows();
    await run("document.querySelector('#keys button[data-name=\"→ l\"]').focus()");
    await key("Enter");
    assert.notEqual(await rows(), before);
    assert.equal(await run("document.activeElement.dataset.name"), "→ l");
  },

  async "a setting is tried in the expert view, and Back undoes it"() {
    await visit("#06-lost-ack?view=flow");
    await press("f");
    await said("What if");
    await press("Enter");
    await hasHash(/set=producer.shop.acks=all/);
    await run("history.back()");
    await hasHash(/^#06-lost-ack(?!.*set=)/);
  },

  async "an event and a record can be tapped"() {
    await visit("#06-lost-ack?at=1.3s&view=logs");
    await rows();
    await key("i");
    await until(`document.querySelector("#frame").textContent.includes("─ Events")`);
    // The numbers of steps change with the cluster's traffic: the frame has this one.
    const [, crash] = (await rows()).match(/#(\d+) .*fault: 1\.284s crash/);
    await key("ArrowLeft");
    await key("ArrowLeft");
    await until(`!location.hash.includes('at=${crash}')`);
    await rows();
    const tap = (words) => run(`(() => {
      const piece = [...document.querySelectorAll("#frame span")].find((span) => span.textContent.includes(${JSON.stringify(words)}));
      const { left, top, width, height } = piece.getBoundingClientRect();
      const at = { clientX: left + width / 2, clientY: top + height / 2, bubbles: true };
      piece.dispatchEvent(new MouseEvent("click", at));
    })()`);
    await tap("fault: 1.284s crash");
    await until(`location.hash.endsWith('at=${crash}&view=logs')`);
    await tap("Bob=5");
    await until("location.hash.includes('follow=orders-0')");
  },

  async "the expert view fits a phone and a large window"() {
    for (const [width, height] of [[844, 390], [390, 844], [1920, 1080]]) {
      await browser.size(width, height);
      await visit("#06-lost-ack?at=1.3s&view=flow");
      assert.match(await rows(), /Alice/, `${width} shows no log`);
      assert.ok(await run("document.documentElement.scrollWidth <= innerWidth"), `${width} is too wide`);
    }
  },

  async "the way in leads through the book, whose search finds a page"() {
    await visit("#lessons");
    await click("New to Kafka?");
    await until("document.querySelector('h1')?.textContent.includes('What is Kafka') && !document.getElementById('search').hidden");
    const questions = {
      "my consumer reads twice": "03-offset-commits.html",
      "which settings has a scenario": "scenario-format.html",
      "how do I start": "introduction.html",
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
      const listed = execFileSync(program, ["book", "--search", question], { encoding: "utf8" }).matchAll(/^ {2}tribunal book ([^#\n]+)/gm);
      const names = found.map((file) => file.replace(/(\/index)?\.html$/, "").split("/").at(-1));
      assert.deepEqual([...listed].slice(0, 3).map((match) => match[1]), names, "the terminal has the same ranking");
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
    const marked = "[...document.querySelectorAll('#outline [aria-current]')].map((link) => link.hash).join()";
    assert.equal(await run(marked), "", "a hidden section is not marked");
    await read("property-tests.html");
    const sections = await run("[...document.querySelectorAll('main h2, main h3')].map((heading) => heading.id)");
    assert.ok(sections.length > 5);
    for (const id of [...sections, sections[0]]) {
      await run(`document.getElementById("${id}").scrollIntoView()`);
      // The last headings cannot reach the top of the window, so a reader selects them with their links.
      await run(`if (scrollY + innerHeight >= document.documentElement.scrollHeight - 1) location.hash = "${id}"`);
      await until(`${marked} === "#${id}" && ${inView("#outline [aria-current]")}`);
    }
    await picture("book-sidebar");
  },

  async "on a phone, the book's sidebar opens from a button, with or without scripts"() {
    await browser.size(390, 844);
    try {
      for (const isDisabled of [false, true]) {
        await browser.call("Emulation.setScriptExecutionDisabled", { value: isDisabled });
        await read("06-acknowledgments.html#summary");
        assert.equal(await run("document.getElementById('search').hidden"), isDisabled);
        assert.equal(await run("document.getElementById('chapters').checkVisibility()"), false);
        assert.ok(await run("document.documentElement.scrollWidth <= innerWidth"), "the page does not scroll sideways");
        await tap(".menu button");
        await tap('#outline a[href="#a-power-failure"]');
        // Without scripts, the sidebar stays open until the reader taps next to it.
        for (const type of isDisabled ? ["mousePressed", "mouseReleased"] : []) {
          await browser.call("Input.dispatchMouseEvent", { type, x: 350, y: 800, button: "left", clickCount: 1 });
        }
        await until(`!document.getElementById("chapters").checkVisibility() && ${inView("#a-power-failure")}`);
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
    await read("source-tour.html#acknowledgments");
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
};
