/** The configuration of the load generator process, passed as JSON in its only argument. */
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
  host?: string;
  status: number;
  /** A regular expression for the accepted statuses; overrides `status`. */
  statusPattern?: string;
  contains?: string;
}

/**
 * The result of one request: the target's index, the scheduled time, the sending delay, the duration and any error. An
 * array is used because, at 800 requests per second, objects would cost more CPU than the requests.
 */
export type RequestResultRow = [target: number, at: number, late: number, milliseconds: number, error?: string];

/** The request results that the load generator prints as one line of JSON. */
export interface RequestResultBatch {
  rows: RequestResultRow[];
  /** The CPU time that the load generator process has used so far, in seconds. */
  cpu: number;
}
