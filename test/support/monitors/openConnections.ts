import { createHash, randomBytes } from "node:crypto";
import * as http from "node:http";
import * as https from "node:https";
import type { Duplex } from "node:stream";
import type { MonitorReporter } from "./reporter.ts";

/** The URL that a monitor requests, and how it verifies the response. */
export interface MonitorTarget {
  url: string;
  /** The CA certificate to trust, in PEM format. */
  ca?: string;
  servername?: string;
  /** Text that every response on a keep-alive connection must contain. */
  contains?: string;
}

/** Holds one connection until it ends or `stop` fires, and returns the reason it ended. */
export type ConnectionHolder = (target: MonitorTarget, report: MonitorReporter, stop: AbortSignal) => Promise<string>;

/** Milliseconds without data after which a connection counts as broken. HAProxy's own timeouts are longer. */
const IDLE_TIMEOUT_MS = 10_000;

/** Reads an endless response whose lines are numbered from 1, and fails if a line is missing. */
export const holdDownload: ConnectionHolder = (target, report, stop) =>
  new Promise((resolve) => {
    let [rest, next] = ["", 1];
    const request = createRequest(target, { agent: false, signal: stop });
    const idleTimer = new IdleTimer(() => {
      resolve(`no data for ${IDLE_TIMEOUT_MS} ms`);
      request.destroy();
    });
    const finish = (reason: string): void => {
      idleTimer.cancel();
      resolve(reason);
    };
    request.on("response", (response) => {
      if (response.statusCode !== 200) {
        finish(`status ${response.statusCode ?? "missing"}`);
        return;
      }
      report.recordOpened();
      response.setEncoding("latin1").on("data", (text: string) => {
        idleTimer.restart();
        report.recordResponse();
        const lines = (rest + text).split("\n");
        rest = lines.pop()!;
        for (const line of lines) {
          if (Number(line) !== next) {
            finish(`line ${Number(line)} after line ${next - 1}`);
            request.destroy();
          }
          next++;
        }
      });
      response.on("end", () => finish(`ended after line ${next - 1}`));
      response.on("error", (error) => finish(describeSocketError(error)));
    });
    request.on("error", (error) => finish(describeSocketError(error)));
    request.end();
  });

/** Sends a WebSocket text frame every 200 ms, and expects each one to be echoed. */
export const holdWebSocket: ConnectionHolder = (target, report, stop) =>
  new Promise((resolve) => {
    const key = randomBytes(16).toString("base64");
    const headers = {
      Connection: "Upgrade",
      Upgrade: "websocket",
      "Sec-WebSocket-Version": "13",
      "Sec-WebSocket-Key": key,
    };
    const request = createRequest(target, { agent: false, headers, signal: stop });
    const idleTimer = new IdleTimer(() => finish(`no data for ${IDLE_TIMEOUT_MS} ms`));
    let [connection, sendTimer]: [Duplex?, NodeJS.Timeout?] = [];
    const finish = (reason: string): void => {
      idleTimer.cancel();
      clearInterval(sendTimer);
      connection?.destroy();
      request.destroy();
      resolve(reason);
    };
    request.on("response", ({ statusCode }) => finish(`status ${statusCode ?? "missing"}`));
    request.on("error", (error) => finish(describeSocketError(error)));
    request.on("upgrade", (response, stream: Duplex, head: Buffer) => {
      connection = stream;
      if (response.headers["sec-websocket-accept"] !== computeWebSocketAccept(key)) {
        finish("invalid Sec-WebSocket-Accept header");
        return;
      }
      report.recordOpened();
      stop.addEventListener("abort", () => finish("stopped"));
      let [sent, received, buffer] = [0, 0, head];
      sendTimer = setInterval(() => stream.write(encodeTextFrame(`${++sent}`)), 200);
      stream.on("error", (error) => finish(describeSocketError(error)));
      stream.on("end", () => finish(`closed after ${received} texts`));
      stream.on("data", (data: Buffer) => {
        idleTimer.restart();
        buffer = Buffer.concat([buffer, data]);
        while (buffer.length >= 2 && buffer.length >= 2 + buffer[1]!) {
          const [kind, length] = [buffer[0], buffer[1]!];
          const text = buffer.toString("latin1", 2, 2 + length);
          buffer = buffer.subarray(2 + length);
          if (kind !== TEXT_FRAME_HEADER || Number(text) !== received + 1) {
            finish(`frame ${kind} ${JSON.stringify(text)} after ${received}`);
            return;
          }
          received++;
          report.recordResponse();
        }
      });
    });
    request.end();
  });

/**
 * Sends a request every 100 ms over one keep-alive connection. The server may close it with a response or between
 * requests. A missing or unexpected response counts as a break.
 */
export const holdKeepAliveConnection: ConnectionHolder = async (target, report, stop) => {
  const agent = (target.url.startsWith("https:") ? https : http).Agent;
  const keepAliveAgent = new agent({ keepAlive: true, maxSockets: 1 });
  try {
    // Compare sockets, because `reusedSocket` is not set on a request that was queued for the only connection.
    let connection: unknown;
    while (!stop.aborted) {
      const due = performance.now() + 100;
      const reason = await new Promise<string | undefined>((resolve) => {
        const request = createRequest(target, { agent: keepAliveAgent });
        const idleTimer = new IdleTimer(() => {
          resolve(`no data for ${IDLE_TIMEOUT_MS} ms`);
          request.destroy();
        });
        const finish = (error?: string): void => {
          idleTimer.cancel();
          resolve(error);
        };
        let isReused = true;
        request.on("socket", (assignedSocket) => {
          isReused = assignedSocket === connection;
          if (!isReused && report.isOpen) report.recordRenewed();
          connection = assignedSocket;
        });
        request.on("response", (response) => {
          let body = "";
          response.setEncoding("latin1").on("data", (text: string) => (body += text));
          response.on("end", () => {
            if (response.statusCode !== 200) {
              finish(`status ${response.statusCode ?? "missing"}: ${body.slice(0, 80)}`);
              return;
            }
            if (!body.includes(target.contains ?? "")) {
              finish(`answer without ${JSON.stringify(target.contains)}`);
              return;
            }
            if (!report.isOpen) report.recordOpened();
            report.recordResponse();
            finish();
          });
          response.on("error", (error) => finish(describeSocketError(error)));
        });
        request.on("error", (error) =>
          finish(`${describeSocketError(error)}, ${isReused ? "on the reused connection" : "on a new connection"}`),
        );
        request.end();
      });
      if (reason !== undefined) return reason;
      await pause(due - performance.now(), stop);
    }
    return "stopped";
  } finally {
    keepAliveAgent.destroy();
  }
};

export function pause(milliseconds: number, stop: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (milliseconds <= 0 || stop.aborted) {
      resolve();
      return;
    }
    const over = (): void => {
      clearTimeout(timer);
      stop.removeEventListener("abort", over);
      resolve();
    };
    const timer = setTimeout(over, milliseconds);
    stop.addEventListener("abort", over);
  });
}

function createRequest({ url, ca, servername }: MonitorTarget, options: http.RequestOptions): http.ClientRequest {
  return url.startsWith("https:")
    ? https.request(url, {
        ...options,
        ...(ca !== undefined && { ca }),
        ...(servername !== undefined && { servername }),
      })
    : http.request(url, options);
}

/** Calls a function when no data has arrived for IDLE_TIMEOUT_MS. */
class IdleTimer {
  private timer: NodeJS.Timeout;
  private readonly onTimeout: () => void;

  constructor(onTimeout: () => void) {
    this.onTimeout = onTimeout;
    this.timer = setTimeout(onTimeout, IDLE_TIMEOUT_MS);
  }

  restart(): void {
    this.cancel();
    this.timer = setTimeout(this.onTimeout, IDLE_TIMEOUT_MS);
  }

  cancel(): void {
    clearTimeout(this.timer);
  }
}

const TEXT_FRAME_HEADER = 0x81;

/** Encodes a masked client frame. The text must be shorter than 126 bytes. */
function encodeTextFrame(text: string): Buffer {
  const mask = randomBytes(4);
  const masked = Buffer.from(text, "latin1").map((byte, index) => byte ^ mask[index % 4]!);
  return Buffer.concat([Buffer.from([TEXT_FRAME_HEADER, 0x80 | masked.length]), mask, masked]);
}

/** Computes the Sec-WebSocket-Accept value (RFC 6455, section 4.2.2). */
export function computeWebSocketAccept(key: string): string {
  return createHash("sha1").update(`${key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`).digest("base64");
}

function describeSocketError(error: NodeJS.ErrnoException): string {
  return error.code === undefined ? error.message : `${error.syscall ?? ""} ${error.code}`.trim();
}
