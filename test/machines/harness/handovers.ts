import { spawn } from "node:child_process";
import { once } from "node:events";
import { exec } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";
import { APP_ADDRESS } from "./app.ts";
import { replaceOrThrow } from "./bundles.ts";
import type { ExternalClient } from "./load-balancers.ts";
import type { Machine } from "./machine.ts";

/** Makes the fixture's HAProxy forward requests to the slow application, instead of responding itself. */
export function withSlowBackend(text: string): string {
  return replaceOrThrow(
    text
      .replaceAll(/timeout (\w+) \d+s/g, "timeout $1 60s")
      .replace("hard-stop-after 10s", "hard-stop-after 10m")
      .replaceAll(/ {4}http-request return status 200 .*\n/g, "    default_backend app\n"),
    "frontend http-in\n",
    // As in core/tiers/balancer/render/haproxy.ts. Without this option, a reload may close a keep-alive connection during a request.
    `backend app\n    server app ${APP_ADDRESS}:8080\n\nfrontend http-in\n    option idle-close-on-response\n`,
  );
}

/** Starts below the kernel's ephemeral port range, which other clients use. */
let clientPort = 20_000;

/**
 * Sends one request per second over a keep-alive connection from a unique port. Stops after three responses on a
 * replacement connection, or after a minute. The outcome is the number of connections used, or the error code.
 */
export function startKeepAliveClient(client: ExternalClient): { port: number; outcome: Promise<string> } {
  const [port, requests] = [clientPort++, 60];
  const script = `
    const { Agent, get } = require("node:http");
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    const sockets = new Set();
    const ask = (left) => get({ host: "203.0.113.48", agent, ...(left === ${requests} && { localPort: ${port} }) }, (answer) => {
      sockets.add(answer.socket.localPort);
      if (sockets.size > 1) left = Math.min(left, 3);
      answer.resume().on("end", () => left > 1 ? setTimeout(ask, 1000, left - 1) : console.log("answered over " + sockets.size));
    }).on("error", ({ code }) => console.log(code));
    ask(${requests});`;
  const [file, args] = client.wrapCommand(process.execPath, "-e", script);
  const ended = exec(file, args, { timeout: 120_000 });
  return { port, outcome: ended.then(({ code, stdout }) => (code === 0 ? stdout.trim() : "silence")) };
}

/** Waits for the connection from this client port, because connections of earlier clients may linger. */
export async function waitForConnection(machine: Machine, port: number): Promise<void> {
  await until(
    "the connection",
    () => machine.output(`ss -Htn state established src 203.0.113.48 dport = :${port}`),
    (sockets) => sockets !== "",
  );
}

/** A connection that sends over ten full-size packets every 100 ms, which slow-app.ts echoes. */
export interface EchoStream {
  /** Resolves when the stream ends, with the longest stall in milliseconds or the error code. */
  outcome: Promise<string>;
  /** Waits until another full second of data has been echoed. */
  waitForProgress: () => Promise<unknown>;
  end: () => void;
}

export function startEchoStream(host: string, inside: ExternalClient["wrapCommand"]): EchoStream {
  const script = `
    let last = Date.now(), longest = 0, bytes = 0;
    const heard = () => {
      longest = Math.max(longest, Date.now() - last);
      last = Date.now();
    };
    const count = ({ length }) => {
      for (bytes += length; bytes >= 200_000; bytes -= 200_000) process.stdout.write(".");
    };
    const tell = (words) => process.stdout.write(words + "\\n", () => process.exit());
    const call = require("node:http").request("http://${host}/echo", { method: "POST" });
    call.on("response", (answer) => answer.on("data", heard).on("data", count)).on("error", ({ code }) => tell(code));
    setInterval(() => call.write("x".repeat(20_000)), 100);
    process.stdin.resume().on("end", () => tell((heard(), longest)));`;
  const [file, args] = inside(process.execPath, "-e", script);
  const child = spawn(file, args, { stdio: ["pipe", "pipe", "inherit"] });
  let output = "";
  child.stdout.on("data", (piece: Buffer) => (output += piece.toString()));
  return {
    outcome: once(child, "close").then(() => output.replaceAll(".", "").trim()),
    waitForProgress: () => {
      const more = `${output}..`;
      return until(
        `more echoed data from ${host}`,
        () => Promise.resolve(output),
        (now) => now.startsWith(more),
      );
    },
    end: () => child.stdin.end(),
  };
}
