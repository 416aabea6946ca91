import { randomBytes } from "node:crypto";
import { resolve } from "node:path";

import { Application, type RunOptions } from "./application.js";
import { Control, renameKeys } from "./control.js";
import { Credentials, type KafkaJsConfig, toKafkaJs } from "./credentials.js";
import { ClusterStoppedError, messageOf, ProgramError, TribunalError, VerdictError } from "./errors.js";
import { batches, type Input } from "./input.js";
import { KafkaRecord } from "./model.js";
import type { Broker, EncodedRecord, Fault, Group, Instance, Partition, RecordPosition, Verdict } from "./model.js";
import { checkNames, milliseconds, serveArguments } from "./options.js";
import type { ClusterOptions, Config, Duration } from "./options.js";
import { findProgram, REMEDY } from "./program.js";
import { Server } from "./server.js";

const API_VERSION = 1;
const PRODUCE_TIMEOUT_MS = 30_000;
const DURATION_KEYS = ["restartAfter", "resumeAfter", "healAfter"];

/** A process such as `b1`, a role such as `leader(orders-0)`, or several of them. */
export type Target = string | readonly string[];

export interface TopicOptions {
  partitions?: number;
  replicationFactor?: number;
  config?: Config;
}

export interface FaultOptions {
  /** The event that fires the fault, such as `50 records in orders`. By default, the fault fires immediately. */
  after?: string;
}

export interface StopOptions extends FaultOptions {
  /** By default, the process stays down until `restart` is called. */
  restartAfter?: Duration;
}

export interface LinkFaultOptions extends FaultOptions {
  /** By default, a network partition or a delay lasts until `heal` is called. */
  healAfter?: Duration;
}

interface Hello {
  bootstrapServers: string;
  seed: string;
  version: string;
  outages: string[];
  allOutages?: string[];
  warnings?: string[];
}

/** The resources of a cluster that this process started. */
interface Owned {
  server: Server;
  credentials: Credentials | undefined;
}

type VerdictResponse = Pick<Verdict, "passed" | "report" | "trace" | "watch"> &
  Partial<Pick<Verdict, "diagnosis" | "outages">>;

/** A simulated Kafka cluster. Calls may overlap, and an open cluster does not prevent the process from exiting. */
export class Cluster {
  /** The addresses of the brokers, separated by commas. */
  readonly bootstrapServers: string;
  /** The seed of the cluster's random choices. */
  readonly seed: string;
  /** The version of the `tribunal` program. */
  readonly version: string;
  /** The names of the program's standard set of outages. */
  readonly standardOutages: readonly string[];
  /** The names of all outages of the program. */
  readonly allOutages: readonly string[];
  /** The warnings from the start of the cluster, such as settings that have no effect. */
  readonly warnings: readonly string[];

  readonly #control: Control;
  readonly #server: Server | undefined;
  readonly #credentials: Credentials | undefined;
  readonly #applications: Application[] = [];
  readonly #trace: string;
  readonly #isStrict: boolean;
  readonly #pending = new Set<Promise<unknown>>();
  readonly #allowed: string[];
  readonly #counts = new Map<string, number>();
  readonly #each: { from: string; to: string }[] = [];
  readonly #lastValues = new Map<string, Record<string, string>>();
  #withinMs: number | undefined;
  /** The `input-topic` requests of `expectEach`, which later requests wait for. */
  #inputTopics: Promise<unknown> | undefined;

  private constructor(control: Control, owned: Owned | undefined, hello: Hello, options: ClusterOptions) {
    this.bootstrapServers = hello.bootstrapServers;
    this.seed = hello.seed;
    this.version = hello.version;
    this.standardOutages = hello.outages;
    this.allOutages = hello.allOutages ?? [];
    this.warnings = hello.warnings ?? [];
    this.#control = control;
    this.#server = owned?.server;
    this.#credentials = owned?.credentials;
    this.#isStrict = options.strict ?? false;
    this.#allowed = [options.allow ?? []].flat();
    const directory = options.traceDir || process.env.TRIBUNAL_TRACE_DIR || "tribunal-traces";
    this.#trace = resolve(directory, traceFileName(options.name ?? ""));
  }

  /**
   * Starts a cluster in a child process. Call `check` and `close` when the test ends, or use `withCluster` instead.
   *
   * @param warn Receives each of the cluster's `warnings`. By default, they become process warnings.
   * @throws ProgramError if the program is missing or incompatible, or if it rejects the options.
   */
  static async start(
    options: ClusterOptions = {},
    warn = (warning: string): void => process.emitWarning(warning, "ClusterWarning"),
  ): Promise<Cluster> {
    checkNames(options);
    const timeout = milliseconds(options.startupTimeout ?? "30s");
    const program = findProgram(options.program);
    const credentials = Credentials.create(options);
    let server: Server | undefined;
    try {
      let address: string;
      [server, address] = await Server.start(program, serveArguments(options, credentials?.serveArguments), timeout);
      const cluster = await Cluster.#connect(address, credentials?.controlToken(), { server, credentials }, options);
      for (const warning of cluster.warnings) warn(warning);
      return cluster;
    } catch (error) {
      await server?.stop();
      credentials?.remove();
      throw error;
    }
  }

  /** Connects to a running cluster, by default the one that `tribunal test` started for this process. */
  static async attach(address?: string, token?: string): Promise<Cluster> {
    if (address === undefined) {
      address = process.env.TRIBUNAL_CONTROL;
      token ??= process.env.TRIBUNAL_CONTROL_TOKEN;
    }
    if (!address) {
      throw new ProgramError("TRIBUNAL_CONTROL is not set. Run this program with `tribunal test`, or pass an address.");
    }
    return Cluster.#connect(address, token, undefined, {});
  }

  static async #connect(
    address: string,
    token: string | undefined,
    owned: Owned | undefined,
    options: ClusterOptions,
  ): Promise<Cluster> {
    const control = new Control(address, token, milliseconds(options.requestTimeout ?? "120s"));
    try {
      const hello = (await control.request({ op: "hello", api: API_VERSION })) as Hello;
      return new Cluster(control, owned, hello, options);
    } catch (error) {
      control.close();
      const advice = owned ? REMEDY : "Check the address and the token, and that the cluster is running.";
      const peer = owned?.server.program ?? address;
      throw new ProgramError(
        `cannot use control API version ${API_VERSION} of ${peer}: ${messageOf(error)}. ${advice}`,
      );
    }
  }

  /** The ID of the cluster's process, or `undefined` for an attached cluster. */
  get pid(): number | undefined {
    return this.#server?.pid;
  }

  /** Returns the address and the security settings with librdkafka's keys, by default for the first of `users`. */
  clientConfig(user?: string): Record<string, string> {
    if (this.#credentials) return this.#credentials.clientConfig(user);
    if (this.#control.hasToken) {
      throw new TypeError("the kit has no credentials for an attached cluster. Read the file in KAFKA_CLIENT_CONF.");
    }
    if (user !== undefined) {
      throw new TypeError(`there are no client settings for the user ${user}. Set the option \`users\`.`);
    }
    return { "bootstrap.servers": this.bootstrapServers };
  }

  /** Like `clientConfig`, but returns the settings for KafkaJS. */
  kafkaJsConfig(user?: string): KafkaJsConfig {
    return toKafkaJs(this.clientConfig(user));
  }

  /** Creates a topic, and returns when every broker knows the topic. */
  async createTopic(topic: string, options: TopicOptions = {}): Promise<void> {
    const { replicationFactor, ...others } = checkObject(options, "{ partitions: 3 }");
    await this.#request("create-topic", { topic, replication_factor: replicationFactor, ...others });
  }

  /**
   * Writes the test's input, which starts no outage and is exempt from response faults and random faults. Each
   * argument is a value, a `{ key, value, headers, partition }` object, or an array of them.
   */
  async produce(topic: string, ...records: (Input | readonly Input[])[]): Promise<RecordPosition[]> {
    const positions: RecordPosition[][] = [];
    for (const batch of batches(records.flat())) {
      const keys = { topic, records: batch, timeout_ms: PRODUCE_TIMEOUT_MS };
      positions.push((await this.#request<{ records: RecordPosition[] }>("produce", keys, PRODUCE_TIMEOUT_MS)).records);
    }
    return positions.flat();
  }

  /** Starts instances of an application, named `app1`, `app2` and so on. Faults and outages can target them. */
  async run(command: readonly string[], options: RunOptions = {}): Promise<Application> {
    if (!Array.isArray(command)) throw new TypeError('`run` expects an array, such as ["node", "packer.mjs"]');
    checkObject(options, "{ instances: 2 }");
    const { name = "app", env, directory = ".", restartOnFailure, ...others } = options;
    const { instances } = await this.#request<{ instances: Instance[] }>("run", {
      ...others,
      command,
      run_token: this.#server?.runToken ?? process.env.TRIBUNAL_RUN_TOKEN ?? "",
      name,
      // The instances inherit the server's environment, whose PATH lacks node_modules/.bin.
      env: { PATH: process.env.PATH, ...env },
      directory: resolve(directory),
      restart_on_failure: restartOnFailure,
    });
    const application = new Application(this.#request.bind(this), name, instances);
    this.#applications.push(application);
    return application;
  }

  /** Returns the records below the high watermark, by partition and offset. The default is `read_committed`. */
  async records(
    topic: string,
    options: { partition?: number; isolation?: "read_committed" | "read_uncommitted" } = {},
  ): Promise<KafkaRecord[]> {
    const keys = { topic, ...checkObject(options, "{ partition: 0 }") };
    const { records } = await this.#request<{ records: EncodedRecord[] }>("records", keys);
    return records.map((record) => new KafkaRecord(record));
  }

  /** Returns the names of all topics except the internal ones. */
  async topics(): Promise<string[]> {
    return (await this.#request<{ topics: string[] }>("topics")).topics;
  }

  /** Returns the leader, replicas and offsets of each partition of a topic. */
  async partitions(topic: string): Promise<Partition[]> {
    return (await this.#request<{ partitions: Partition[] }>("partitions", { topic })).partitions;
  }

  /** Returns all brokers, including those that are down. */
  async brokers(): Promise<Broker[]> {
    return (await this.#request<{ brokers: Broker[] }>("brokers")).brokers;
  }

  /** Returns the IDs of all consumer groups. */
  async groups(): Promise<string[]> {
    return (await this.#request<{ groups: string[] }>("groups")).groups;
  }

  /** Returns the state, members, committed offsets and lag of a consumer group. */
  async group(group: string): Promise<Group> {
    return (await this.#request<{ group: Group }>("group", { group })).group;
  }

  /** Waits for a condition such as `group packers has no lag`, or throws `WaitTimeoutError`. */
  async wait(until: string, timeout: Duration = "30s"): Promise<void> {
    const limit = milliseconds(timeout);
    await this.#request("wait", { until, timeout_ms: limit }, limit);
  }

  /** Kills a process. Data that the process has written survives. */
  crash(target: Target, options?: StopOptions): Promise<Fault> {
    return this.#inject({ crash: target }, options);
  }

  /** Powers off a server, which loses the data that it has not synced to disk. */
  powerOff(target: Target, options?: StopOptions): Promise<Fault> {
    return this.#inject({ powerOff: target }, options);
  }

  /** Performs a controlled shutdown, which first moves leadership to other brokers. */
  shutdown(target: Target, options?: StopOptions): Promise<Fault> {
    return this.#inject({ shutdown: target }, options);
  }

  /** Restarts a process that is down. */
  restart(target: Target, options?: FaultOptions): Promise<Fault> {
    return this.#inject({ restart: target }, options);
  }

  /** Suspends a process until `resumeAfter` has passed or `heal` is called. */
  pause(target: Target, options?: FaultOptions & { resumeAfter?: Duration }): Promise<Fault> {
    return this.#inject({ pause: target }, options);
  }

  /** Creates a network partition. With `oneWay`, only the messages from `side` to `otherSide` are dropped. */
  cut(side: Target, otherSide: Target, options?: LinkFaultOptions & { oneWay?: boolean }): Promise<Fault> {
    return this.#inject({ cut: [side, otherSide] }, options);
  }

  /** Delays the messages from `sender` to `receiver`. */
  async delay(sender: Target, receiver: Target, by: Duration, options?: LinkFaultOptions): Promise<Fault> {
    return this.#inject({ delay: { from: sender, to: receiver, by: durationText(by) } }, options);
  }

  /** Drops, delays or rejects responses according to a rule such as `Produce=drop,topic=orders`. */
  responseFault(rule: string, options?: LinkFaultOptions): Promise<Fault> {
    return this.#inject({ response: rule }, options);
  }

  /** Injects a fault with the keys of a scenario's `[[faults]]` table. The keys may also be in camel case. */
  async fault(keys: Readonly<Record<string, unknown>>): Promise<Fault> {
    const fault = renameKeys(keys, (key) => key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`));
    const { id, targets } = await this.#request<Fault>("fault", { fault });
    return { id, targets };
  }

  /** Ends one pause or link fault, or all of them. A crashed broker needs `restart` instead. */
  async heal(fault?: Fault): Promise<void> {
    // Without this check, a promise of a fault would heal all faults.
    if (fault !== undefined && !Object.hasOwn(fault, "id")) {
      throw new TypeError("`heal` expects the awaited result of a fault method, such as `await kafka.pause(...)`");
    }
    await this.#request("heal", { id: fault?.id });
  }

  /** Prepares an outage, such as `leader-crash`. Unless it is optional, it must hit the application. */
  async outage(name: string, topic?: string, options: { optional?: boolean } = {}): Promise<void> {
    await this.#request("outage", { name, topic, ...checkObject(options, "{ optional: true }") });
  }

  /** Runs a command of `tribunal shell` and returns its output. */
  async command(line: string): Promise<string> {
    return (await this.#request<{ text: string }>("command", { line })).text;
  }

  /** Makes the verdict accept these kinds of problems, such as `duplicates`. */
  allow(...problems: string[]): void {
    this.#allowed.push(...problems);
  }

  /** Makes the verdict require exactly `count` records in a topic. */
  expectCount(topic: string, count: number): void {
    // JSON omits an undefined value, which would silently remove the requirement.
    if (!Number.isInteger(count))
      throw new TypeError('`expectCount` expects a topic and a count, as in ("orders", 100)');
    this.#counts.set(topic, count);
  }

  /**
   * Makes the verdict require one record in `outputTopic` for each record in `inputTopic`. From now on, outages ignore
   * the writes to `inputTopic`, unless an earlier call named it as an output.
   */
  expectEach(inputTopic: string, outputTopic: string): void {
    this.#each.push({ from: inputTopic, to: outputTopic });
    if (this.#each.some(({ to }) => to === inputTopic)) return;
    this.#inputTopics = this.#request("input-topic", { topic: inputTopic });
    // The next request reports an error.
    this.#inputTopics.catch(() => undefined);
  }

  /** Makes the verdict require these last values for the keys of a topic. */
  expectLastValues(topic: string, values: Readonly<Record<string, string>> | ReadonlyMap<string, string>): void {
    const added = Symbol.iterator in values ? Object.fromEntries(values) : values;
    this.#lastValues.set(topic, { ...this.#lastValues.get(topic), ...added });
  }

  /** Makes the verdict fail if a write or a consumer group waits longer than `limit`. */
  expectWithin(limit: Duration): void {
    this.#withinMs = milliseconds(limit);
  }

  /** Returns the verdict so far. A failed verdict throws no error and saves no trace. */
  verdict(): Promise<Required<Verdict>> {
    return this.#verdict({});
  }

  /** Returns the verdict so far, or saves the trace and throws `VerdictError` unless the verdict passes. */
  async check(): Promise<Required<Verdict>> {
    const verdict = await this.#verdict({ trace: this.#trace, private_trace: true });
    if (!verdict.passed) {
      throw new VerdictError(this.#withLog(verdict.report), verdict);
    }
    return verdict;
  }

  /** Saves the trace and returns the report, for a test that has already failed. This method never throws. */
  async explain(): Promise<string> {
    try {
      const keys = { trace: this.#trace, private_trace: true, keep_trace: true };
      return this.#withLog((await this.#verdict(keys)).report);
    } catch (error) {
      return `There is no verdict: ${messageOf(error)}`;
    }
  }

  /** Stops the cluster without checking the verdict. An attached cluster keeps running. */
  async close(): Promise<void> {
    this.#control.close();
    await this.#server?.stop();
    this.#credentials?.remove();
  }

  /** @internal */
  async stopApplications(): Promise<void> {
    // If the test did not await `run`, that application must stop too.
    await Promise.allSettled(this.#pending);
    for (const application of this.#applications.splice(0)) await application.stop();
  }

  // Unknown options are passed on, so that the server rejects a misspelled one.
  async #inject(effect: object, options: FaultOptions = {}): Promise<Fault> {
    const entries = Object.entries(checkObject(options, '{ after: "50 records in orders" }')) as [string, unknown][];
    const keys = entries.map(([key, value]) => {
      return [key, DURATION_KEYS.includes(key) && typeof value === "number" ? durationText(value) : value] as const;
    });
    return this.fault({ ...effect, ...Object.fromEntries(keys) });
  }

  async #verdict(keys: object): Promise<Required<Verdict>> {
    // If the test did not await a fault, the verdict must still take that fault into account.
    await Promise.allSettled(this.#pending);
    const { verdict, passed, report, diagnosis, outages, trace, watch } = await this.#request<
      VerdictResponse & { verdict: Omit<Verdict, keyof VerdictResponse> }
    >("verdict", {
      fixture: this.#isStrict ? undefined : true,
      allow: this.#allowed,
      count: Object.fromEntries(this.#counts),
      each: this.#each,
      expect: Object.fromEntries(this.#lastValues),
      within_ms: this.#withinMs,
      ...keys,
    });
    return { ...verdict, passed, report, diagnosis: diagnosis ?? [], outages: outages ?? [], trace, watch };
  }

  async #request<T>(op: string, keys: object = {}, extraTimeout = 0): Promise<T> {
    const send = (): Promise<unknown> => this.#control.request({ ...keys, op }, extraTimeout);
    const response = this.#inputTopics ? this.#inputTopics.then(send) : send();
    if (op !== "wait") this.#pending.add(response);
    try {
      return (await response) as T;
    } catch (error) {
      if (error instanceof TribunalError || error instanceof TypeError) {
        // The original stack shows only socket callbacks, whereas this one leads to the test's `await`.
        Error.captureStackTrace(error);
        throw error;
      }
      const exit = await this.#server?.exitReason(1000);
      const reason = exit
        ? `its process exited with ${exit}. To stop a broker, use \`crash\` or \`shutdown\``
        : `${messageOf(error)}. Check that the cluster is still running`;
      throw new ClusterStoppedError(this.#withLog(`the cluster did not respond to \`${op}\`: ${reason}.`));
    } finally {
      this.#pending.delete(response);
    }
  }

  #withLog(text: string): string {
    const log = this.#server?.log;
    return (log ? `Standard error of tribunal:\n${log}\n\n${text}` : text).trimEnd();
  }
}

/** Rejects a call such as `createTopic("orders", 3)`, whose second argument plain JavaScript would ignore. */
function checkObject<T>(options: T, example: string): T {
  if (typeof options !== "object") throw new TypeError(`expected an object of options, such as ${example}`);
  return options;
}

function durationText(duration: Duration): string {
  return typeof duration === "number" ? `${milliseconds(duration)}ms` : duration;
}

/** Returns a name that needs no quoting in a shell. The random suffix separates parallel and repeated tests. */
function traceFileName(name: string): string {
  const stem = name.replace(/\W+/g, "-").slice(-100).replace(/^-|-$/g, "") || "cluster";
  return `${stem}-${randomBytes(4).toString("hex")}.trace`;
}
