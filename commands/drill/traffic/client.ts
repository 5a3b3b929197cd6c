import { writeFileSync } from "node:fs";
import * as http from "node:http";
import * as https from "node:https";
import { constants, setPriority } from "node:os";
import { type ConnectionOptions, createSecureContext, type SecureContext } from "node:tls";
import type { RequestResultRow, TrafficClientConfig, TrafficTarget } from "./traffic.ts";

/**
 * The load generator process. It opens connections at a fixed rate, without waiting for earlier responses (open loop).
 * When its standard input closes, it waits for the open requests and exits. Its only argument is a {@link
 * TrafficClientConfig} object as JSON.
 */
class TrafficClient {
  private rows: RequestResultRow[] = [];
  private openRequestCount = 0;
  private sent = 0;
  private ended = false;
  private readonly startedAt = performance.now();
  private readonly tlsContexts: (SecureContext | undefined)[];
  private readonly config: TrafficClientConfig;

  constructor(config: TrafficClientConfig) {
    this.config = config;
    // Create each TLS context once, because parsing the certificates costs more than a handshake.
    this.tlsContexts = config.targets.map(({ url, ca }) =>
      url.startsWith("https:") ? createSecureContext(ca === undefined ? {} : { ca }) : undefined,
    );
  }

  run(): void {
    const sending = setInterval(() => this.sendDueRequests(), SEND_TIMER_INTERVAL_MS);
    const flushing = setInterval(() => this.flushResults(), FLUSH_INTERVAL_MS);
    // A write error on stdout means that the parent process has exited.
    process.stdout.on("error", () => process.exit(1));
    process.stdin.resume().on("end", () => {
      this.ended = true;
      clearInterval(sending);
      const closing = setInterval(() => {
        if (this.openRequestCount > 0) return;
        clearInterval(closing);
        clearInterval(flushing);
        this.flushResults();
      }, SEND_TIMER_INTERVAL_MS);
    });
  }

  /** Sends all requests that are due. Targets take turns, so that their requests are spread over time. */
  private sendDueRequests(): void {
    const { targets, perSecond } = this.config;
    const interval = 1000 / (perSecond * targets.length);
    for (;;) {
      const due = this.startedAt + this.sent * interval;
      if (this.ended || due > performance.now()) return;
      const index = this.sent++ % targets.length;
      this.sendRequest(index, targets[index]!, due);
    }
  }

  private sendRequest(index: number, target: TrafficTarget, due: number): void {
    const sent = performance.now();
    this.openRequestCount++;
    let isRecorded = false;
    const record = (error?: string): void => {
      if (isRecorded) return;
      isRecorded = true;
      clearTimeout(timer);
      this.openRequestCount--;
      const row: RequestResultRow = [
        index,
        roundToTenth(performance.timeOrigin + due),
        roundToTenth(sent - due),
        roundToTenth(performance.now() - sent),
      ];
      if (error !== undefined) row.push(error);
      this.rows.push(row);
    };
    const secureContext = this.tlsContexts[index];
    const tlsOptions: https.RequestOptions & ConnectionOptions = {
      agent: false,
      secureContext,
      servername: target.servername,
    };
    const request = secureContext ? https.request(target.url, tlsOptions) : http.request(target.url, { agent: false });
    if (target.host !== undefined) request.setHeader("Host", target.host);
    // Limit the total time. The request's own timeout would restart with every byte received.
    const timer = setTimeout(() => {
      record(`no answer within ${this.config.timeout} ms`);
      request.destroy();
    }, this.config.timeout);
    request.on("response", (response) => {
      let body = "";
      response.setEncoding("latin1").on("data", (text: string) => (body += text));
      response.on("end", () => record(describeBadResponse(target, response.statusCode, body)));
      response.on("error", (error) => record(describeRequestError(error)));
    });
    request.on("error", (error) => record(describeRequestError(error)));
    request.end();
  }

  private flushResults(): void {
    process.stdout.write(`${JSON.stringify(this.rows)}\n`);
    this.rows = [];
  }
}

/**
 * Timer intervals in milliseconds. Node.js timers are no finer than 1 ms, so requests due within one tick are sent
 * together.
 */
const SEND_TIMER_INTERVAL_MS = 1;
const FLUSH_INTERVAL_MS = 100;

function describeBadResponse(
  { status = 200, statusPattern, contains }: TrafficTarget,
  actualStatus: number | undefined,
  body: string,
): string | undefined {
  const isAccepted =
    statusPattern === undefined ? actualStatus === status : new RegExp(statusPattern).test(String(actualStatus));
  if (!isAccepted) return `status ${actualStatus ?? "missing"}`;
  if (contains !== undefined && !body.includes(contains)) return `answer without ${JSON.stringify(contains)}`;
  return undefined;
}

/** Describes an error without addresses or ports, so that errors of the same kind can be grouped. */
function describeRequestError(error: NodeJS.ErrnoException): string {
  return error.code === undefined ? error.message : `${error.syscall ?? ""} ${error.code}`.trim();
}

function roundToTenth(milliseconds: number): number {
  return Math.round(milliseconds * 10) / 10;
}

/**
 * Raises the CPU priority, so that scheduling delays are not mistaken for cluster outages. With autogroup scheduling
 * (sched(7)), the session's priority must be raised too, or the process priority only counts within the session.
 */
function raiseCpuPriority(): void {
  try {
    setPriority(constants.priority.PRIORITY_HIGH);
    writeFileSync("/proc/self/autogroup", String(constants.priority.PRIORITY_HIGH));
  } catch {
    // Raising the CPU priority needs root, and autogroups need Linux. Late requests are still measured and reported.
  }
}

raiseCpuPriority();
new TrafficClient(JSON.parse(process.argv[2]!) as TrafficClientConfig).run();
