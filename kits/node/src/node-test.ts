/// <reference types="node" preserve="true" />

// This module is a separate entry point, so that other test runners do not load `node:test`.

import { test, type TestContext, type TestOptions } from "node:test";
import { runInThisContext } from "node:vm";

import type { Cluster } from "./cluster.js";
import { type FixtureOptions, runBody, startFixture } from "./fixture.js";
import { ALL_OUTAGES, STANDARD_OUTAGES } from "./outages.js";

export interface KafkaTestOptions
  extends
    Omit<FixtureOptions, "outage">,
    Pick<TestOptions, "concurrency" | "only" | "signal" | "skip" | "timeout" | "todo"> {
  /**
   * Repeats the test under each of the named outages, or under the standard set if the value is `true`. `"all"` selects
   * every outage, and skips the test for those that do not hit the application.
   */
  outages?: boolean | "all" | readonly string[];
}

/** The function of a test. `outage` is the name of the current outage, if there is one. */
export type KafkaTestBody = (kafka: Cluster, t: TestContext, outage: string | undefined) => unknown;

type TestFunction = (t: TestContext) => Promise<void>;
type Declare = (name: string, options: TestOptions, fn: TestFunction) => void;

/** Declares a `node:test` test that receives a new cluster, and that fails if the cluster's verdict fails. */
export function kafkaTest(name: string, body: KafkaTestBody): void;
export function kafkaTest(name: string, options: KafkaTestOptions, body: KafkaTestBody): void;
export function kafkaTest(name: string, ...args: [KafkaTestBody] | [KafkaTestOptions, KafkaTestBody]): void {
  const [options, body]: [KafkaTestOptions, KafkaTestBody] = args.length === 1 ? [{}, args[0]] : args;
  const { outages = false, concurrency, only, signal, skip, timeout, todo, ...fixtureOptions } = options;
  const testOptions = { concurrency, only, signal, skip, timeout, todo };
  const declare = testAtCaller();
  if (outages === false) {
    declare(name, testOptions, testFunction({ name, ...fixtureOptions }, body));
    return;
  }
  const names = outages === true ? STANDARD_OUTAGES : [outages].flat();
  if (names.length === 0)
    throw new TypeError("`outages` is empty, so the test would never run. Pass `true` or a name.");
  for (const outage of new Set(names.flatMap((item) => (item === "all" ? ALL_OUTAGES : item)))) {
    const fullName = `${name} [${outage}]`;
    const isOptional = !names.includes(outage);
    declare(fullName, testOptions, testFunction({ name: fullName, ...fixtureOptions, outage }, body, isOptional));
  }
}

/**
 * Returns a function that calls `test` from the source position of the call to `kafkaTest`. node:test reports the
 * direct caller of `test` as the location of a failed test, which would otherwise always be this file.
 */
function testAtCaller(): Declare {
  const caller: { stack?: string } = {};
  Error.captureStackTrace(caller, kafkaTest);
  const [, filename, line, column] = /^ +at (?:.*? \()?(.+):(\d+):(\d+)\)?$/m.exec(caller.stack ?? "") ?? [];
  if (filename === undefined) return (...args) => void test(...args);
  const source = `(test) => (...args) => void\n${" ".repeat(Number(column) - 1)}test(...args)`;
  const bind = runInThisContext(source, { filename, lineOffset: Number(line) - 2 }) as (fn: typeof test) => Declare;
  return bind(test);
}

function testFunction(options: FixtureOptions, body: KafkaTestBody, isOutageOptional = false): TestFunction {
  return async (t) => {
    const kafka = await startFixture(options, isOutageOptional, (warning) => t.diagnostic(`warning: ${warning}`));
    if (t.signal.aborted) return kafka.close();
    let isRunning = true;
    // Hooks run in the order of their registration, so this one is added only when the test can add no more.
    const closeAfterHooks = (): void => t.after(() => kafka.close());
    // After a timeout or an uncaught exception, node:test aborts the signal and does not wait for the test's function.
    t.after(async () => {
      if (isRunning) t.diagnostic(await kafka.explain());
    });
    // The signal is also aborted after the hooks. If a hook throws, node:test omits the later hooks.
    t.signal.addEventListener("abort", () => (isRunning ? closeAfterHooks() : void kafka.close()));
    try {
      await runBody(kafka, () => body(kafka, t, options.outage));
      const { outages } = await kafka.check();
      const result = outages.find(({ name }) => name === options.outage);
      if (isOutageOptional && !result?.hit) t.skip(result?.text ?? "the outage did not hit the application");
    } finally {
      isRunning = false;
      closeAfterHooks();
    }
  };
}
