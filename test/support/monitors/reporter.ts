import type { MonitorEvent } from "./lines.ts";

/** Prints the events of one connection monitor for the parent process. */
export class MonitorReporter {
  private count = 0;
  private silence = 0;
  private lastResponseAt = 0;
  private open = false;
  private readonly flushTimer: NodeJS.Timeout;
  private readonly witness: string;
  private readonly print: (line: MonitorEvent) => void;

  constructor(witness: string, print: (line: MonitorEvent) => void) {
    this.witness = witness;
    this.print = print;
    this.flushTimer = setInterval(() => this.flush(), FLUSH_INTERVAL_MS);
  }

  get isOpen(): boolean {
    return this.open;
  }

  recordOpened(): void {
    this.open = true;
    this.lastResponseAt = performance.now();
    this.emit({ what: "opened" });
  }

  /** Records that a response, or part of one, has arrived. */
  recordResponse(): void {
    const now = performance.now();
    this.count++;
    this.silence = Math.max(this.silence, Math.round(now - this.lastResponseAt));
    this.lastResponseAt = now;
  }

  recordRenewed(): void {
    this.end({ what: "renewed" });
  }

  /** Records that the connection broke or could not be established. */
  recordFailure(error: string): void {
    this.end({ what: this.open ? "broke" : "refused", error });
  }

  close(): void {
    clearInterval(this.flushTimer);
    this.flush();
  }

  private end(line: EventDetails): void {
    this.flush();
    this.open = false;
    this.emit(line);
  }

  private flush(): void {
    if (this.count > 0) this.emit({ what: "beats", count: this.count, silence: this.silence });
    [this.count, this.silence] = [0, 0];
  }

  private emit(line: EventDetails): void {
    this.print({ witness: this.witness, at: Date.now(), ...line });
  }
}

type EventDetails = MonitorEvent extends infer Each
  ? Each extends MonitorEvent
    ? Omit<Each, "witness" | "at">
    : never
  : never;

/** How often the response count is printed. */
const FLUSH_INTERVAL_MS = 500;
