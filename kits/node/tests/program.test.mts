// Tests how the kit finds the program, how it reports a broken program, and that no process is left behind.

import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { test, type TestContext } from "node:test";
import { setTimeout } from "node:timers/promises";

import * as imported from "tribunal-kafka";
import { Cluster, findProgram } from "tribunal-kafka";

import { kill, temporaryDirectory } from "./support.mjs";

const require = createRequire(import.meta.url);

const FUTURE_PROGRAM = `
const response = '{"ok": false, "error": "unsupported-api", "text": "only version 2 is supported"}\\n';
const server = require("net").createServer((socket) => socket.on("data", () => socket.write(response)));
server.listen(0, "127.0.0.1", () => console.log("control: 127.0.0.1:" + server.address().port + "\\nready: "));
process.stdin.on("end", process.exit).resume();
`;

function script(t: TestContext, source: string): string {
  const path = join(temporaryDirectory(t), "tribunal");
  writeFileSync(path, `#!${process.execPath}\n${source}`, { mode: 0o755 });
  return path;
}

function setVariable(t: TestContext, name: string, value: string): void {
  process.env[name] = value;
  t.after(() => Reflect.deleteProperty(process.env, name));
}

test("import and require load the same classes", () => {
  const required = require("tribunal-kafka") as Record<string, unknown>;
  assert.equal(required.Cluster, Cluster);
  for (const [name, value] of Object.entries(required)) assert.equal(Reflect.get(imported, name), value, name);
});

test("the option precedes the variable and the package", async (t) => {
  const [option, variable] = [script(t, ""), script(t, "")];
  assert.match(findProgram(), /node_modules.tribunal-kafka.bin.tribunal/);
  setVariable(t, "TRIBUNAL_PROGRAM", variable);
  assert.deepEqual([findProgram(), findProgram(option)], [variable, option]);
  process.env.TRIBUNAL_PROGRAM = `${variable}-missing`;
  await assert.rejects(Cluster.start(), /TRIBUNAL_PROGRAM names .*no such file. Install/);
});

test("a package for another platform or without its program is reported", (t) => {
  const copy = temporaryDirectory(t);
  cpSync(dirname(require.resolve("tribunal-kafka")), join(copy, "dist"), { recursive: true });
  const manifest = require("tribunal-kafka/package.json") as object;
  writeFileSync(join(copy, "package.json"), JSON.stringify({ ...manifest, os: ["aix"] }));
  const copied = require(join(copy, "dist")) as typeof imported;
  assert.throws(() => copied.findProgram(), /the program for aix-.*Install the tribunal-kafka package/);
  writeFileSync(join(copy, "package.json"), JSON.stringify(manifest));
  assert.throws(() => copied.findProgram(), /is missing.*Install the tribunal-kafka package/);
});

for (const [name, source, message] of [
  ["is old", "console.error('unexpected argument --fixture'); process.exitCode = 2", "status 2.*unexpected argument"],
  ["prints garbage", "process.stdout.write(Buffer.alloc(1e6, 255))", "not a compatible tribunal program"],
  ["has another API", FUTURE_PROGRAM, "control API version 1.*only version 2"],
] as const) {
  test(`a program that ${name} is reported`, async (t) => {
    const expected = { name: "ProgramError", message: new RegExp(`${message}.*Install the tribunal-kafka`, "s") };
    await assert.rejects(Cluster.start({ program: script(t, source) }), expected);
  });
}

test("a program that hangs or cannot be executed is reported", async (t) => {
  const program = script(t, "process.stdin.resume()");
  await assert.rejects(Cluster.start({ program, startupTimeout: 200 }), /did not start a cluster within 200 ms/);
  writeFileSync(program, "#!/missing/loader");
  await assert.rejects(Cluster.start({ program }), /cannot run .* on this platform.*Install/);
});

test("invalid options are reported", async () => {
  await assert.rejects(Cluster.start({ config: { "num.partitons": 2 } }), /num\.partitons/);
  // @ts-expect-error Plain JavaScript can misspell an option.
  await assert.rejects(Cluster.start({ broker: 1 }), /unknown cluster option `broker`/);
  await assert.rejects(Cluster.attach(), /TRIBUNAL_CONTROL is not set/);
});

test("a wait ends when the server dies", async () => {
  const kafka = await Cluster.start({ topics: ["orders"] });
  const waiting = kafka.wait("1 records in orders", "10m");
  kill(kafka, "SIGKILL");
  await assert.rejects(waiting, { name: "ClusterStoppedError", message: /exited with signal SIGKILL/ });
  await kafka.close();
});

test("a request to a frozen server times out", async () => {
  const kafka = await Cluster.start({ requestTimeout: "2s" });
  kill(kafka, "SIGSTOP");
  try {
    await assert.rejects(kafka.wait("b1 fenced", 1), { name: "ClusterStoppedError", message: /requestTimeout/ });
  } finally {
    kill(kafka, "SIGCONT");
    await kafka.close();
  }
});

test("an open cluster neither keeps its process alive nor outlives it", { timeout: 60_000 }, async () => {
  const source = 'require("tribunal-kafka").Cluster.start().then((kafka) => console.log(String(kafka.pid)))';
  const pid = execFileSync(process.execPath, ["-e", source], { encoding: "utf8", timeout: 30_000 }).trim();
  assert.match(pid, /^\d+$/);
  // A zombie has exited, although its entry remains until the system's first process removes it.
  const state = (): string => spawnSync("/bin/ps", ["-o", "stat=", "-p", pid], { encoding: "utf8" }).stdout.trim();
  for (let attempt = 0; attempt < 500 && /^[^Z]/.test(state()); attempt++) await setTimeout(50);
  assert.match(state(), /^(Z|$)/);
});

test("an application attaches to tribunal test", () => {
  const source = `
    const kafka = await (await import("tribunal-kafka")).Cluster.attach();
    await kafka.createTopic("orders");
    await (await import("${new URL("support.mjs", import.meta.url).href}")).produce(kafka, "orders");`;
  const args = ["test", "--count=orders=1", "--", process.execPath, "--input-type=module", "-e", source];
  assert.match(execFileSync(findProgram(), args, { encoding: "utf8", timeout: 60_000 }), /PASSED/);
});

test("attaching sends the token", async (t) => {
  const directory = temporaryDirectory(t);
  const server = spawn(findProgram(), ["serve", "--fixture", `--tls=${directory}`], {
    stdio: ["pipe", "pipe", "ignore"],
  });
  t.after(() => server.kill());
  const [line] = (await once(createInterface(server.stdout), "line")) as [string];
  setVariable(t, "TRIBUNAL_CONTROL", line.replace("control: ", ""));
  await assert.rejects(Cluster.attach(), /token/);
  setVariable(t, "TRIBUNAL_CONTROL_TOKEN", readFileSync(join(directory, "control.token"), "utf8").trim());
  const kafka = await Cluster.attach();
  assert.equal((await kafka.brokers()).length, 3);
  await kafka.close();
});
