import type { Verdict } from "./model.js";

/** The base class of the errors that a cluster throws. */
export class TribunalError extends Error {
  override name = "TribunalError";
}

/** The `tribunal` program is missing or incompatible, or it could not start the cluster. */
export class ProgramError extends TribunalError {
  override name = "ProgramError";
}

/** The cluster was closed, or its process exited or stopped responding. */
export class ClusterStoppedError extends TribunalError {
  override name = "ClusterStoppedError";
}

/** The cluster rejected a request. `code` is the error code of the control API, such as `unknown-topic`. */
export class RequestError extends TribunalError {
  override name = "RequestError";

  constructor(
    message: string,
    readonly code: string,
  ) {
    super(message);
  }
}

/** The condition of a `wait` did not hold in time. The message describes the last state. */
export class WaitTimeoutError extends RequestError {
  override name = "WaitTimeoutError";
}

/** The verdict failed. The message ends with the command that opens the trace. */
export class VerdictError extends TribunalError {
  override name = "VerdictError";
  readonly #verdict: Verdict;

  constructor(message: string, verdict: Verdict) {
    super(message);
    this.#verdict = verdict;
  }

  // Test runners print the properties of an error, which would repeat the report. They do not print getters.
  get verdict(): Verdict {
    return this.#verdict;
  }
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
