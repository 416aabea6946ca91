// The values that the control API returns, with their keys in camel case.

export interface Header {
  readonly key: string;
  readonly value: Buffer | null;
}

/** @internal */
export interface EncodedRecord {
  partition: number;
  offset: number;
  timestamp: number;
  key: string | null;
  value: string | null;
  headers: { key: string; value: string | null }[];
}

/** A stored record. */
export class KafkaRecord {
  readonly partition: number;
  readonly offset: number;
  /** The time in milliseconds since 1970. */
  readonly timestamp: number;
  readonly key: Buffer | null;
  /** The value, or `null` for a tombstone. */
  readonly value: Buffer | null;
  readonly headers: readonly Header[];

  /** @internal */
  constructor(record: EncodedRecord) {
    this.partition = record.partition;
    this.offset = record.offset;
    this.timestamp = record.timestamp;
    this.key = decodeBase64(record.key);
    this.value = decodeBase64(record.value);
    this.headers = record.headers.map(({ key, value }) => ({ key, value: decodeBase64(value) }));
  }

  /** The key, decoded as UTF-8. Invalid bytes become U+FFFD. */
  get keyText(): string | null {
    return this.key?.toString() ?? null;
  }

  /** The value, decoded as UTF-8. Invalid bytes become U+FFFD. */
  get valueText(): string | null {
    return this.value?.toString() ?? null;
  }

  /** Whether the record has no value. An empty value is not a tombstone. */
  get isTombstone(): boolean {
    return this.value === null;
  }
}

function decodeBase64(text: string | null): Buffer | null {
  return text === null ? null : Buffer.from(text, "base64");
}

/** A broker. Faults refer to a broker by its `name`, such as `b1`. */
export interface Broker {
  readonly id: number;
  readonly name: string;
  readonly address: string;
  readonly up: boolean;
  readonly fenced: boolean;
}

/** The state of a partition. `leader`, `replicas` and `isr` (the in-sync replicas) contain broker IDs. */
export interface Partition {
  readonly partition: number;
  readonly leader: number | null;
  readonly leaderEpoch: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  readonly startOffset: number | null;
  readonly highWatermark: number | null;
}

/** A member of a consumer group, with its assigned partitions. */
export interface Member {
  readonly clientId: string;
  readonly partitions: readonly { readonly topic: string; readonly partition: number }[];
}

/** A consumer group's committed offset in one partition. `lag` counts the readable records after that offset. */
export interface GroupOffset {
  readonly topic: string;
  readonly partition: number;
  readonly committed: number | null;
  readonly lag: number;
}

/** A consumer group. `coordinator` is a broker ID, and `lag` is the sum over all partitions. */
export interface Group {
  readonly id: string;
  readonly state: string;
  readonly coordinator: number | null;
  readonly members: readonly Member[];
  readonly offsets: readonly GroupOffset[];
  readonly lag: number;
}

/** An injected fault. `targets` names the affected processes, and is empty if the fault waits for an event. */
export interface Fault {
  readonly id: number;
  readonly targets: readonly string[];
}

/** The position at which `produce` stored a record. */
export interface RecordPosition {
  readonly partition: number;
  readonly offset: number;
}

/** A process of an application. */
export interface Instance {
  readonly name: string;
  readonly state: "running" | "paused" | "stopping" | "stopped";
  readonly pid: number | null;
  readonly starts: number;
  /** A description of the last exit, or `null` if the instance has never exited. */
  readonly exit: string | null;
  /** The last 20 lines of output. */
  readonly output: readonly string[];
}

/** The effect of an outage. `hit` is the name of the client that the outage hit, or `null`. */
export interface OutageResult {
  readonly name: string;
  readonly hit: string | null;
  readonly text: string;
}

/** A problem that the verdict found. `step` is the step of the trace at which to look for the cause. */
export interface Failure {
  readonly check: string;
  readonly kind: string;
  readonly summary: string;
  readonly detail: string;
  readonly subject: string;
  readonly step: number | null;
}

/** A problem that a client experienced. */
export interface Incident {
  readonly kind: string;
  readonly subject: string;
  readonly symptom: string;
  /** The cause, or `null` if it is unknown. */
  readonly mechanism: { readonly rule: string; readonly explanation: string; readonly advice: string | null } | null;
  /** The suggested settings, which no rerun has confirmed. */
  readonly fix: { readonly settings: readonly string[]; readonly cost: string } | null;
  /** The whole explanation for the user. */
  readonly text: string;
}

/** The result of the checks. */
export interface Verdict {
  /** Whether a test accepts the verdict. */
  readonly passed: boolean;
  readonly status: "passed" | "failed" | "no-verdict";
  /** The text to show to the user. */
  readonly report: string;
  readonly failures: readonly Failure[];
  readonly allowed: readonly Failure[];
  readonly doubts: readonly string[];
  readonly warnings: readonly string[];
  readonly notTested: readonly string[];
  /** The incidents, with the most severe one first. The list is empty if the status is `passed`. */
  readonly diagnosis: readonly Incident[];
  /** The effect of each outage. A verdict from a cluster always has this field. */
  readonly outages?: readonly OutageResult[];
  /** The path of the trace, if one was saved. */
  readonly trace: string | null;
  /** The command that opens the trace, if one was saved. */
  readonly watch: string | null;
}
