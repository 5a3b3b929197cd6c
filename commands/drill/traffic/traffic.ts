import { spawn, type ChildProcessByStdio } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { IS_INSTALLED_PACKAGE } from "../../../clients/project.ts";
import type { RequestAttempt } from "./gap.ts";

export interface TrafficTarget {
  url: string;
  /** A PEM file with the CA that must have signed the certificate. Default: the CAs that Node.js trusts. */
  caFile?: string;
  /** The name to send as SNI and to verify. Default: the URL's host. Required for an HTTPS URL with an IP address. */
  servername?: string;
  /** The Host header. Default: the URL's host. */
  host?: string;
  /** The expected HTTP status. Default: 200. */
  status?: number;
  /** A regular expression for the accepted statuses; overrides `status`. */
  statusPattern?: string;
  /** Text that the HTTP response body must contain for the request to count as successful. */
  contains?: string;
}

export interface TrafficOptions {
  /** New connections per second to each target, each with one request. */
  perSecond: number;
  /**
   * The request timeout in milliseconds. Default: 800. It is below TCP's 1 s SYN retransmission time (RFC 6298), which
   * would otherwise make an outage look shorter than it is.
   */
  timeout?: number;
  /** Wraps the load generator's command to run it elsewhere, such as in a network namespace. Default: run locally. */
  via?: (...command: string[]) => [file: string, args: string[]];
}

/** The configuration of the load generator process, passed as JSON in its only argument. */
export interface TrafficClientConfig {
  /** `ca` is the content of `caFile`. */
  targets: (TrafficTarget & { ca: string | undefined })[];
  perSecond: number;
  timeout: number;
}

/**
 * The result of one request: the target's index, the scheduled time, the sending delay, the duration and any error. An
 * array is used because, at 800 requests per second, objects would cost more CPU than the requests.
 */
export type RequestResultRow = [target: number, at: number, late: number, milliseconds: number, error?: string];

const LOAD_GENERATOR = join(import.meta.dirname, IS_INSTALLED_PACKAGE ? "client.js" : "client.ts");

/**
 * Generates continuous traffic from a child process. Each request uses a new connection without TLS resumption, and is
 * sent at a fixed rate without waiting for earlier responses (open loop). If the client falls behind, it catches up,
 * and {@link maxSendDelayMs} reports the delay.
 */
export class Traffic {
  readonly attempts: RequestAttempt[] = [];
  /** The number of successful requests since the last failure, for each target URL. */
  private readonly consecutiveSuccesses: number[];
  private readonly child: ChildProcessByStdio<Writable, Readable, null>;
  private readonly closed: Promise<void>;
  readonly targets: readonly TrafficTarget[];

  private constructor(
    targets: readonly TrafficTarget[],
    { perSecond, timeout = 800, via = (file, ...args) => [file, args] }: TrafficOptions,
  ) {
    this.targets = targets;
    this.consecutiveSuccesses = targets.map(() => 0);
    const clientConfig: TrafficClientConfig = {
      targets: targets.map((target) => ({ ...target, ca: target.caFile && readFileSync(target.caFile, "utf8") })),
      perSecond,
      timeout,
    };
    const [file, args] = via(process.execPath, LOAD_GENERATOR, JSON.stringify(clientConfig));
    // The load generator exits when its stdin closes, so it never outlives this process, even after a kill.
    this.child = spawn(file, args, {
      stdio: ["pipe", "pipe", "inherit"],
      cwd: join(import.meta.dirname, "../../.."),
      // Give the load generator its own process session, so that it can raise that session's CPU priority.
      detached: true,
    });
    this.child.stdin.on("error", () => undefined);
    const lines = createInterface({ input: this.child.stdout });
    lines.on("line", (line) => this.recordBatch(JSON.parse(line) as RequestResultRow[]));
    this.closed = Promise.all([once(this.child, "close"), once(lines, "close")]).then(([[code, signal]]) => {
      if (code !== 0) throw new Error(`The traffic client exited unexpectedly with ${String(signal ?? code)}`);
    });
    // Avoid an unhandled rejection if the load generator crashes. stop() rethrows the error.
    this.closed.catch(() => undefined);
  }

  static start(targets: readonly TrafficTarget[], options: TrafficOptions): Traffic {
    return new Traffic(targets, options);
  }

  /** Whether the last `count` requests to every target succeeded. */
  hasConsecutiveSuccesses(count: number): boolean {
    return this.consecutiveSuccesses.every((streak) => streak >= count);
  }

  /** The load generator's longest delay in sending a request, in milliseconds. Outage times may be off by this much. */
  get maxSendDelayMs(): number {
    return this.attempts.reduce((worst, { sendDelayMs }) => Math.max(worst, sendDelayMs), 0);
  }

  /** Stops the load generator after its open requests finish. Returns all request results, sorted by scheduled time. */
  async stop(): Promise<RequestAttempt[]> {
    this.child.stdin.end();
    await this.closed;
    return this.attempts.sort((a, b) => a.at - b.at);
  }

  private recordBatch(rows: RequestResultRow[]): void {
    for (const [target, at, sendDelayMs, milliseconds, error] of rows) {
      const ok = error === undefined;
      this.consecutiveSuccesses[target] = ok ? this.consecutiveSuccesses[target]! + 1 : 0;
      this.attempts.push({
        url: this.targets[target]!.url,
        at,
        sendDelayMs,
        milliseconds,
        ok,
        ...(ok ? {} : { error }),
      });
    }
  }
}
