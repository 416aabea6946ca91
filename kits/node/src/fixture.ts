import { Cluster } from "./cluster.js";
import { VerdictError } from "./errors.js";
import type { ClusterOptions } from "./options.js";

export interface FixtureOptions extends ClusterOptions {
  /** The name of an outage to prepare before the test starts, such as an item of `STANDARD_OUTAGES`. */
  outage?: string;
  /** Limits the outage to the requests for this topic. */
  outageTopic?: string;
}

type Body<T> = (kafka: Cluster) => T | Promise<T>;

/**
 * Runs `body` with a new cluster, checks the verdict and closes the cluster. This function works with any test runner.
 * If `body` throws, the trace is saved and the cluster's report is appended to the error's message.
 */
export function withCluster<T>(body: Body<T>): Promise<T>;
export function withCluster<T>(options: FixtureOptions, body: Body<T>): Promise<T>;
export function withCluster<T>(...args: [Body<T>] | [FixtureOptions, Body<T>]): Promise<T> {
  return args.length === 1 ? runFixture({}, args[0]) : runFixture(...args);
}

export async function runFixture<T>(
  options: FixtureOptions,
  body: Body<T>,
  warn?: (report: string) => void,
): Promise<T> {
  const { outage, outageTopic, ...clusterOptions } = options;
  if (outage === undefined && outageTopic !== undefined) throw new TypeError("`outageTopic` requires an outage");
  const kafka = await Cluster.start(clusterOptions);
  try {
    if (outage !== undefined) await kafka.outage(outage, outageTopic);
    let result: T;
    try {
      result = await body(kafka);
    } catch (error) {
      throw error instanceof VerdictError ? error : withReport(error, await kafka.explain());
    }
    await kafka.check(warn);
    return result;
  } finally {
    await kafka.close();
  }
}

/** Keeps the original error if possible, because test runners use its class and properties to show a diff. */
function withReport(error: unknown, report: string): unknown {
  const suffix = `\n\nKafka cluster:\n${report}`;
  // `instanceof Error` would be false for an error from another realm, such as Jest's sandbox.
  const { message, stack } = Object(error) as Partial<Error>;
  if (typeof message === "string" && typeof stack === "string") {
    // Some runners print the message and others print the stack, which normally starts with the message.
    const newStack =
      message && stack.includes(message) ? stack.replace(message, () => message + suffix) : stack + suffix;
    if (Reflect.set(error as Error, "message", message + suffix) && Reflect.set(error as Error, "stack", newStack)) {
      return error;
    }
  }
  return new Error(`${message ?? String(error)}${suffix}`, { cause: error });
}
