import { spawn } from "node:child_process";
import { once } from "node:events";
import { exec } from "../../../clients/exec";
import { until } from "../../../clients/poll";
import { APP_ADDRESS } from "./app";
import { edit } from "./bundles";
import type { Client } from "./load-balancers";
import type { Machine } from "./machine";

/** The fixture's haproxy answers at once: here a server behind it does, and takes its time. */
export function behind(text: string): string {
  return edit(
    text
      .replaceAll(/timeout (\w+) \d+s/g, "timeout $1 60s")
      .replace("hard-stop-after 10s", "hard-stop-after 10m")
      .replaceAll(/ {4}http-request return status 200 .*\n/g, "    default_backend app\n"),
    "frontend http-in\n",
    // As core/render/haproxy.ts has it: without it a reload closes a kept connection at any moment, also under a request.
    `backend app\n    server app ${APP_ADDRESS}:8080\n\nfrontend http-in\n    option idle-close-on-response\n`,
  );
}

/** Below those that the kernel gives other clients. */
let clientPort = 20_000;

/** A connection that asks once a second from a port of its own, until three answers have come over a later one, or for a minute; tells what it got. */
export function keptAlive(client: Client): { port: number; kept: Promise<string> } {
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
  const [file, args] = client.inside(process.execPath, "-e", script);
  const ended = exec(file, args, { timeout: 120_000 });
  return { port, kept: ended.then(({ code, stdout }) => (code === 0 ? stdout.trim() : "silence")) };
}

/** Connections of clients that have gone may be left for a while: it has to be this one. */
export async function connected(machine: Machine, port: number): Promise<void> {
  await until(
    "the connection",
    () => machine.output(`ss -Htn state established src 203.0.113.48 dport = :${port}`),
    (shown) => shown !== "",
  );
}

/** Over one connection, ten full packets and more ten times a second, which come back; see slow-app.ts. */
export interface Talk {
  /** The longest silence in milliseconds once it was ended, or why it broke. */
  outcome: Promise<string>;
  /** Waits until what is sent in a whole second has come back. */
  goesOn: () => Promise<unknown>;
  end: () => void;
}

export function talk(host: string, inside: Client["inside"]): Talk {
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
  let said = "";
  child.stdout.on("data", (piece: Buffer) => (said += piece.toString()));
  return {
    outcome: once(child, "close").then(() => said.replaceAll(".", "").trim()),
    goesOn: () => {
      const more = `${said}..`;
      return until(
        `the talk with ${host} to go on`,
        () => Promise.resolve(said),
        (now) => now.startsWith(more),
      );
    },
    end: () => child.stdin.end(),
  };
}
