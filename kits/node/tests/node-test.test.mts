import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { resolve } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { STANDARD_OUTAGES } from "tribunal-kafka";

import { temporaryDirectory } from "./support.mjs";

/** The start of each test's line in the TAP output, and a pattern for the text that follows that line. */
const EXPECTED: Record<string, RegExp> = {
  "not ok duplicates": /flawed-project.mjs:\d+:1'.*more than once.*watch /s,
  "ok allowed duplicates": /^/,
  "not ok fault without await": /50 records in orders.*watch /s,
  ...Object.fromEntries(STANDARD_OUTAGES.map((name) => [`not ok unused outage [${name}]`, /VerdictError/])),
  "not ok misspelled outage [leader-crush]": /leader-crash/,
  "ok outage of one topic [lost-response]": /^/,
  "not ok killed server": /exited with signal SIGKILL/,
  "not ok closed cluster": /the cluster is closed/,
  "not ok swallowed verdict": /more than once.*watch /s,
  "not ok swallowed delivery error": /NO VERDICT/,
  "not ok strict and idle": /nothing was tested/,
  "not ok own assertion": /an order.*Kafka cluster.*watch /s,
  "not ok uncaught exception": /thrown in a callback.*watch /s,
  "ok seed variable": /^/,
  "ok ignored setting": /warning: .*log\.cleaner\.threads/,
  "ok cleanup in a hook": /the hook found 2 topics/,
  "not ok hook after a timeout": /timed out.*watch .*the hook found 2 topics/s,
  "not ok failing hook": /thrown in a hook/,
  "ok no cluster is left behind": /^/,
};

test("flawed tests fail for the right reasons and keep their traces", (t) => {
  const traces = temporaryDirectory(t);
  const file = fileURLToPath(new URL("flawed-project.mjs", import.meta.url));
  const env = { TRIBUNAL_TRACE_DIR: traces, TRIBUNAL_KAFKA_SEED: "9", PATH: resolve("node_modules/.bin") };
  const run = spawnSync(process.execPath, ["--test-reporter=tap", file], { env, encoding: "utf8", timeout: 120_000 });
  assert.equal(run.status, 1, run.stdout + run.stderr);
  const results = new Map<string, string>();
  for (const section of run.stdout.split(/^(?=(?:not )?ok \d)/m).slice(1)) {
    results.set(section.slice(0, section.indexOf("\n")).replace(/ \d+ -/, ""), section.slice(section.indexOf("\n")));
  }
  assert.deepEqual([...results.keys()], Object.keys(EXPECTED));
  for (const [name, pattern] of Object.entries(EXPECTED)) assert.match(results.get(name) ?? "", pattern);
  assert.doesNotMatch(run.stdout, / tribunal watch /, "the command must work outside an npm script");
  const mentioned = new Set(run.stdout.match(/[\w-]+\.trace/g));
  assert.equal(mentioned.size, 12);
  assert.deepEqual(new Set(readdirSync(traces)), mentioned.add(".gitignore"));
});

test("an outage from `all` that hits no client skips the test", (t) => {
  const file = fileURLToPath(new URL("all-outages.mjs", import.meta.url));
  const args = ["--test-reporter=tap", "--test-name-pattern=rejected|lost-response|member-evicted", file];
  const env = { TRIBUNAL_TRACE_DIR: temporaryDirectory(t) };
  const { stdout } = spawnSync(process.execPath, args, { env, encoding: "utf8", timeout: 120_000 });
  assert.match(stdout, /^ok \d+ - shop \[rejected-write\]$/m);
  assert.match(stdout, /^ok \d+ - shop \[rejected-commit\] # SKIP .*rejected-commit/m);
  assert.match(stdout, /^not ok \d+ - shop \[lost-response\]$/m);
  assert.match(stdout, /^not ok \d+ - shop \[member-evicted\]$/m);
});
