// Tests the live figures of the chapters.

import assert from "node:assert/strict";
import { activate, seriousFindings } from "./accessibility.mjs";
import { DESKTOP, PHONE, address, browser, click, idle, key, picture, run, shows, textOf, until, visit, withReducedMotion } from "./harness.mjs";

const isShown = (words) => run(`document.body.innerText.includes(${JSON.stringify(words)})`);

async function openChapter(file) {
  await visit("", new URL(`book/${file}`, address).href);
  await until("document.querySelector('.live[data-shown]')", 60_000);
  await idle();
}

export default {
  async "a chapter asks first, and reruns its figure from the keyboard"() {
    await withReducedMotion(async () => {
      await openChapter("03-offset-commits.html");
      assert.ok(!(await isShown("packed twice")) && !(await isShown("Commit before or after")));
      await activate("1");
      await shows("Kafka knows only what was committed");
      assert.ok(!(await isShown("packed twice")), "the figure jumps to its result");
      // The chapter's first figure has no question.
      await run("document.querySelector('.live:has(.quiz) [aria-label=\"Next step\"]').focus()");
      for (let step = 0; step < 4; step += 1) await activate("Next step");
      await shows("7 orders are packed twice");
      assert.match(await textOf(".verdict"), /✗.*Answer: 2/);
      assert.ok(await isShown("Commit before or after"));
      for (const [key, windowsVirtualKeyCode] of [["Tab", 9], ["Tab", 9], ["Tab", 9], ["ArrowLeft", 37]]) {
        for (const type of ["rawKeyDown", "keyUp"]) await browser.call("Input.dispatchKeyEvent", { type, key, windowsVirtualKeyCode });
      }
      await shows("6 orders are packed twice");
      await activate("Previous step");
      await activate("Next step");
      assert.equal(await run("document.getAnimations().length"), 0);
      await openChapter("03-offset-commits.html");
      assert.ok(await isShown("Commit before or after"), "the answered question hides the text again");
      await click("Skip");
      await visit("", await run("document.querySelector('.transport a').href"));
      assert.match(await textOf("#panels"), /warehouse/);
    });
  },

  async "the reader types a key, and the course marks the begun chapter"() {
    await openChapter("02-keys-and-partitions.html");
    await click("Skip");
    await click("Show the whole chapter");
    await run("document.querySelector('.live input[type=text]').select()");
    await browser.call("Input.insertText", { text: "<i>Zoë" });
    await key("Enter");
    await until("[...document.querySelectorAll('.live svg')].some((it) => it.ariaLabel.includes('<i>Zoë'))");
    await picture("typed-key");
    await visit("", new URL("book/course.html", address).href);
    await shows("Continue: What is Kafka?");
    assert.equal(await run("document.querySelector('#chapters .mark').parentElement.firstChild.textContent"), "Keys and partitions");
    await picture("course");
  },

  async "every chapter fits a phone and has no serious finding"() {
    await openChapter("what-is-kafka.html");
    const files = await run("[...document.querySelectorAll('nav a')].map((it) => it.getAttribute('href')).filter((it) => /^(\\d|what-is|introduction|connect-and)/.test(it))");
    assert.ok(files.length > 25);
    const problems = [];
    for (const [size, scheme, some] of [[PHONE, "dark", files], [DESKTOP, "light", files.filter((_, index) => index % 5 === 4)]]) {
      await browser.size(...size);
      await browser.scheme(scheme);
      for (const file of some) {
        await openChapter(file);
        await run("document.querySelector('.gate button')?.click()");
        await idle();
        await run("document.querySelectorAll('.quiz .skip').forEach((it) => it.click())");
        await idle();
        if (await isShown("cannot be run")) problems.push(`${file} has a broken figure`);
        if (await run(`document.documentElement.scrollWidth > ${size[0]}`)) problems.push(`${file} is too wide`);
        const heights = await run("[...document.querySelectorAll('.live')].map((it) => it.querySelector('.panels').getBoundingClientRect().bottom - it.getBoundingClientRect().top)");
        if (size === PHONE && Math.max(...heights) > size[1]) problems.push(`${file} has a figure that is higher than the screen: ${heights}`);
        problems.push(...(await seriousFindings(file)));
        await picture(`chapter-${file}-${size[0]}`);
      }
    }
    assert.equal(problems.join("\n"), "");
  },
};
