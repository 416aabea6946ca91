// A tab of a headless Chromium, driven over the DevTools protocol through two pipes: no port, no package.

import { spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

export async function start() {
  const profile = mkdtempSync(join(tmpdir(), "tribunal-chromium-"));
  const flags = ["--headless=new", "--no-sandbox", "--disable-gpu", "--remote-debugging-pipe", `--user-data-dir=${profile}`];
  const browser = spawn(process.env.CHROMIUM ?? "chromium", [...flags, "about:blank"], {
    stdio: ["ignore", "ignore", "ignore", "pipe", "pipe"],
  });
  const [, , , input, output] = browser.stdio;
  const waiting = new Map();
  let last = 0;
  let rest = "";
  output.setEncoding("utf8").on("data", (data) => {
    const messages = (rest + data).split("\0");
    rest = messages.pop();
    for (const { id, result, error } of messages.map(JSON.parse)) {
      const { done, fail } = waiting.get(id) ?? {};
      waiting.delete(id);
      if (error) fail?.(new Error(error.message));
      else done?.(result);
    }
  });
  let sessionId;
  const call = (method, params = {}) => new Promise((done, fail) => {
    last += 1;
    waiting.set(last, { done, fail });
    input.write(`${JSON.stringify({ id: last, method, params, sessionId })}\0`);
  });
  const { targetInfos } = await call("Target.getTargets");
  const { targetId } = targetInfos.find(({ type }) => type === "page");
  sessionId = (await call("Target.attachToTarget", { targetId, flatten: true })).sessionId;
  await call("Page.enable");

  const run = async (expression) => {
    const reply = await call("Runtime.evaluate", { expression, awaitPromise: true, returnByValue: true, userGesture: true });
    if (reply.exceptionDetails) throw new Error(reply.exceptionDetails.exception?.description ?? reply.exceptionDetails.text);
    return reply.result.value;
  };
  /** Waits until an expression is true, and returns it. */
  const until = async (expression, ms = 20_000) => {
    for (const end = Date.now() + ms; Date.now() < end; ) {
      const value = await run(expression).catch(() => false);
      if (value) return value;
      await new Promise((done) => setTimeout(done, 10));
    }
    throw new Error(`this did not become true: ${expression}\nthe page shows:\n${await run("document.body.innerText")}`);
  };
  const key = async (name) => {
    const text = name === "Enter" ? "\r" : name.length === 1 ? name : undefined;
    await call("Input.dispatchKeyEvent", { type: "keyDown", key: name, text });
    await call("Input.dispatchKeyEvent", { type: "keyUp", key: name });
  };
  const size = (width, height, scale = 1) =>
    call("Emulation.setDeviceMetricsOverride", { width, height, deviceScaleFactor: scale, mobile: false });
  const scheme = (value) => call("Emulation.setEmulatedMedia", { features: [{ name: "prefers-color-scheme", value }] });
  const picture = async (file) => {
    const { data } = await call("Page.captureScreenshot", { format: "png" });
    writeFileSync(file, Buffer.from(data, "base64"));
  };
  const stop = async () => {
    const ended = new Promise((done) => browser.once("exit", done));
    call("Browser.close").catch(() => {});
    await ended;
    // Some of its processes outlive it for a moment and write there. `rmSync` does not try again for a folder that fills anew.
    for (let left = 50; left > 0; left -= 1) {
      try {
        return rmSync(profile, { recursive: true, force: true });
      } catch {
        await new Promise((done) => setTimeout(done, 200));
      }
    }
    console.log(`left behind: ${profile}`);
  };
  const open = async (url) => {
    await call("Page.navigate", { url });
    // Chromium may never respond to a navigation that overtakes the previous one.
    if (url === "about:blank") await until("location.href === 'about:blank' && document.readyState === 'complete'");
  };
  return { call, run, until, key, size, scheme, picture, stop, open };
}
