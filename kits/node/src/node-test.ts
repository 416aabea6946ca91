/// <reference types="node" preserve="true" />

// This module is a separate entry point, so that other test runners do not load `node:test`.

import { test, type TestContext, type TestOptions } from "node:test";
import { runInThisContext } from "node:vm";

import { type Cluster, STANDARD_OUTAGES } from "./cluster.js";
import { type FixtureOptions, runFixture } from "./fixture.js";

export interface KafkaTestOptions
  extends
    Omit<FixtureOptions, "outage">,
    Pick<TestOptions, "concurrency" | "only" | "signal" | "skip" | "timeout" | "todo"> {
  /** Repeats the test under each of the named outages, or under the standard set if the value is `true`. */
  outages?: boolean | readonly string[];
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
  for (const outage of names) {
    const fullName = `${name} [${outage}]`;
    declare(fullName, testOptions, testFunction({ name: fullName, ...fixtureOptions, outage }, body));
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

function testFunction(options: FixtureOptions, body: KafkaTestBody): TestFunction {
  return async (t) => {
    let running: Cluster | undefined;
    // After a timeout or an uncaught exception, node:test ends the test without waiting for its function.
    t.after(async () => {
      const abandoned = running;
      if (abandoned === undefined) return;
      t.diagnostic(await abandoned.explain());
      await abandoned.close();
    });
    const run = async (kafka: Cluster): Promise<void> => {
      running = kafka;
      try {
        await body(kafka, t, options.outage);
      } finally {
        running = undefined;
      }
    };
    await runFixture(options, run, (report) => t.diagnostic(report));
  };
}
