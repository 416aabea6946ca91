/** A number of milliseconds, or text such as `500ms` or `2s`. */
export type Duration = number | string;

/** Settings with Kafka's keys. */
export type Config = Readonly<Record<string, string | number | boolean>>;

export interface ClusterOptions {
  /** The number of brokers. The default is 3. */
  brokers?: number;
  /** The ID of the first broker, which is 0 or 1. The default is 1. */
  firstBrokerId?: number;
  /** Broker settings. */
  config?: Config;
  /** The initial topics, as an object of partition counts or as `NAME[:PARTITIONS[:REPLICAS]]` items. */
  topics?: Readonly<Record<string, number>> | readonly string[];
  /** A scenario that defines the cluster. */
  scenario?: string;
  /** The seed for the cluster's random choices. The environment variable `TRIBUNAL_KAFKA_SEED` overrides the option. */
  seed?: number | bigint | string;
  /** The port of the first broker. By default, the brokers listen on free ports. */
  port?: number;
  /** The address on which the brokers listen. The default is 127.0.0.1. */
  host?: string;
  /** The `HOST:PORT` that the first broker gives to clients, or a comma-separated list for all brokers. */
  advertise?: string;
  /** Whether the brokers use TLS. `clientConfig` and `kafkaJsConfig` return the settings for a client. */
  tls?: boolean;
  /** Whether the brokers use TLS and authenticate the users with client certificates instead of passwords. */
  mtls?: boolean;
  /** The names of super users, which authenticate with SASL unless `mtls` is set. */
  users?: readonly string[];
  /** The path of the `tribunal` program. The default is `TRIBUNAL_PROGRAM`, or else the program in this package. */
  program?: string;
  /** The kinds of problems that the verdict accepts, such as `duplicates`. */
  allow?: readonly string[];
  /** Whether the verdict also fails for `unread`, `scattered` and `idle`, as in `tribunal test`. */
  strict?: boolean;
  /** The directory for the traces of failed tests. The default is `TRIBUNAL_TRACE_DIR`, or else `tribunal-traces`. */
  traceDir?: string;
  /** The first part of the file name of a trace. */
  name?: string;
  /** How long the program may take to start. The default is 30 seconds. */
  startupTimeout?: Duration;
  /** How long a response may take, in addition to the timeout of a `wait`. The default is 120 seconds. */
  requestTimeout?: Duration;
}

// The type makes the compiler verify that no option is missing here.
const OPTIONS: Record<keyof ClusterOptions, true> = {
  brokers: true,
  firstBrokerId: true,
  config: true,
  topics: true,
  scenario: true,
  seed: true,
  port: true,
  host: true,
  advertise: true,
  tls: true,
  mtls: true,
  users: true,
  program: true,
  allow: true,
  strict: true,
  traceDir: true,
  name: true,
  startupTimeout: true,
  requestTimeout: true,
};

const MILLISECONDS_PER_UNIT: Partial<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 };

/** Throws for an unknown option, which plain JavaScript would otherwise ignore. */
export function checkNames(options: ClusterOptions): void {
  const unknown = Object.keys(options).find((name) => !Object.hasOwn(OPTIONS, name));
  if (unknown !== undefined) {
    throw new TypeError(`unknown cluster option \`${unknown}\` (the options are ${Object.keys(OPTIONS).join(", ")})`);
  }
}

export function milliseconds(duration: Duration): number {
  const [, amount, unit = "ms"] = /^(\d+(?:\.\d+)?)(ms|s|m|h)$/.exec(String(duration)) ?? [];
  const result = typeof duration === "number" ? duration : Number(amount) * (MILLISECONDS_PER_UNIT[unit] ?? NaN);
  if (!Number.isFinite(result) || result < 0) {
    const shown = typeof duration === "number" ? duration : JSON.stringify(duration);
    throw new TypeError(`invalid duration ${shown}: expected a number of milliseconds, or text such as "2s"`);
  }
  return Math.round(result);
}

/** Like `setTimeout`, but limits the delay, because Node.js replaces a delay of more than 32 bits with 1 ms. */
export function startTimer(delay: number, callback: () => void): NodeJS.Timeout {
  return setTimeout(callback, Math.min(delay, 2 ** 31 - 1));
}

export function serveArguments(options: ClusterOptions, securityArguments: readonly string[] = []): string[] {
  const flags = {
    brokers: options.brokers,
    "first-broker-id": options.firstBrokerId,
    seed: process.env.TRIBUNAL_KAFKA_SEED || options.seed,
    port: options.port,
    listen: options.host,
    advertise: options.advertise,
  };
  const topics = options.topics ?? [];
  const topicNames = isList(topics) ? [topics].flat() : Object.entries(topics).map((entry) => entry.join(":"));
  return [
    "serve",
    "--fixture",
    ...securityArguments,
    ...Object.entries(flags).flatMap(([name, value]) => (value === undefined ? [] : [`--${name}=${String(value)}`])),
    ...Object.entries(options.config ?? {}).map(([key, value]) => `--config=${key}=${String(value)}`),
    ...topicNames.map((topic) => `--topic=${topic}`),
    ...(options.scenario === undefined ? [] : ["--", options.scenario]),
  ];
}

function isList(value: unknown): value is string | readonly string[] {
  return typeof value === "string" || Array.isArray(value);
}
