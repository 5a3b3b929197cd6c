import { type ChildProcessByStdio, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { until } from "../../clients/poll";
import { type Line, type Seen, Tally } from "./lines";

/** A child process that prints MonitorEvent lines until its standard input closes. */
interface Watcher {
  child: ChildProcessByStdio<Writable, Readable, null>;
  closed: Promise<void>;
}

/** Runs processes that hold connections open during a change, and collects their results. */
export class Witnesses {
  private readonly tallies = new Map<string, Tally>();
  private readonly watchers: Watcher[] = [];
  private stopped = false;

  /** @param names the monitors that the process runs, as named in its events */
  add(names: readonly string[], [file, args]: [file: string, args: string[]]): this {
    for (const name of names) this.tallies.set(name, new Tally(name));
    const child = spawn(file, args, { stdio: ["pipe", "pipe", "inherit"] });
    child.stdin.on("error", () => undefined);
    const read = new Promise<void>((resolve) => {
      createInterface({ input: child.stdout })
        .on("line", (text) => {
          const line = JSON.parse(text) as Line;
          this.tallies.get(line.witness)!.take(line);
        })
        .on("close", resolve);
    });
    const closed = new Promise<void>((resolve) => {
      const ended = (how: string): void => {
        if (!this.stopped)
          for (const name of names) this.tallies.get(name)!.lost(Date.now(), `the monitor process exited: ${how}`);
        resolve();
      };
      child.on("error", (error) => ended(error.message));
      child.on("close", (code, signal) => void read.then(() => ended(String(signal ?? code))));
    });
    this.watchers.push({ child, closed });
    return this;
  }

  /** Waits until every monitor has received responses. Call this before starting the change. */
  async begun(): Promise<void> {
    await until(
      "every connection monitor to receive responses",
      () => Promise.resolve(this.seen.filter(({ beats }) => beats < 3)),
      (left) => left.length === 0,
      { seconds: 60 },
    );
  }

  /** The results so far. */
  get seen(): Seen[] {
    return [...this.tallies.values()].map(({ seen }) => seen);
  }

  /** Stops all monitors and returns their results. */
  async stop(): Promise<Seen[]> {
    this.stopped = true;
    for (const { child } of this.watchers) child.stdin.end();
    await Promise.all(this.watchers.map(({ closed }) => closed));
    return this.seen;
  }
}
