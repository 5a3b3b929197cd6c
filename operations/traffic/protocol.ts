/**
 * The configuration of the traffic client, passed as JSON in its only argument. The client prints one JSON line per
 * batch. Attempts are arrays, because at 800 per second, objects would cost more CPU than the requests.
 */
export interface TrafficClientConfig {
  targets: ClientTarget[];
  perSecond: number;
  /** The request timeout in milliseconds. */
  timeout: number;
}

export interface ClientTarget {
  url: string;
  /** The CA certificate, as PEM text. */
  ca?: string;
  servername?: string;
  status: number;
  /** A regular expression for the accepted statuses; overrides `status`. */
  statusPattern?: string;
  contains?: string;
}

/** One attempt: the target's index, the due time, the sending delay, the duration, and the error if it failed. */
export type AttemptRow = [target: number, at: number, late: number, milliseconds: number, error?: string];

export interface AttemptBatch {
  rows: AttemptRow[];
  /** The CPU time that the client has used so far, in seconds. */
  cpu: number;
}
