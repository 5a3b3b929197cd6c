import { type ChildProcessByStdio, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { until } from "../../../clients/process/poll.ts";
import { type MonitorEvent, type MonitorSummary, MonitorTally } from "./lines.ts";

/** A child process that prints MonitorEvent lines until its standard input closes. */
interface MonitorProcess {
  child: ChildProcessByStdio<Writable, Readable, null>;
  closed: Promise<void>;
}

/** Runs processes that hold connections open during a change, and collects their results. */
export class ConnectionMonitors {
  private readonly tallies = new Map<string, MonitorTally>();
  private readonly processes: MonitorProcess[] = [];
  private stopped = false;

  /** @param names the monitors that the process runs, as named in its events */
  add(names: readonly string[], [file, args]: [file: string, args: string[]]): this {
    for (const name of names) this.tallies.set(name, new MonitorTally(name));
    const child = spawn(file, args, { stdio: ["pipe", "pipe", "inherit"] });
    child.stdin.on("error", () => undefined);
    const read = new Promise<void>((resolve) => {
      createInterface({ input: child.stdout })
        .on("line", (text) => {
          const line = JSON.parse(text) as MonitorEvent;
          this.tallies.get(line.witness)!.addEvent(line);
        })
        .on("close", resolve);
    });
    const closed = new Promise<void>((resolve) => {
      const ended = (how: string): void => {
        if (!this.stopped)
          for (const name of names)
            this.tallies.get(name)!.recordProcessExit(Date.now(), `the monitor process exited: ${how}`);
        resolve();
      };
      child.on("error", (error) => ended(error.message));
      child.on("close", (code, signal) => void read.then(() => ended(String(signal ?? code))));
    });
    this.processes.push({ child, closed });
    return this;
  }

  /** Waits until every monitor has received responses. Call this before starting the change. */
  async waitUntilConnected(): Promise<void> {
    await until(
      "every connection monitor to receive responses",
      () => Promise.resolve(this.seen.filter(({ beats }) => beats < 3)),
      (left) => left.length === 0,
      { seconds: 60 },
    );
  }

  /** The results so far. */
  get seen(): MonitorSummary[] {
    return [...this.tallies.values()].map(({ summary }) => summary);
  }

  /** Stops all monitors and returns their results. */
  async stop(): Promise<MonitorSummary[]> {
    this.stopped = true;
    for (const { child } of this.processes) child.stdin.end();
    await Promise.all(this.processes.map(({ closed }) => closed));
    return this.seen;
  }
}
