/**
 * An event that a connection monitor prints as one line of JSON. `witness` is the monitor's name, and `at` is in
 * milliseconds since the epoch.
 *
 * - `opened`: the connection was established.
 * - `beats`: the number of responses since the previous event, and the longest gap before one, in milliseconds.
 * - `renewed`: the server closed the connection between two requests, as HTTP allows. The monitor reconnects.
 * - `broke`: the connection ended in any other way. The monitor reconnects.
 * - `refused`: the connection could not be established. The monitor retries.
 */
export type Line = { witness: string; at: number } & (
  | { what: "opened" | "renewed" }
  | { what: "beats"; count: number; silence: number }
  | { what: "broke" | "refused"; error: string }
);

export interface Break {
  /** Milliseconds since the epoch. */
  at: number;
  error: string;
  /** How long the connection had been open, in milliseconds. */
  age: number;
  /** Milliseconds until the monitor reconnected, or undefined if it never did. */
  away?: number;
}

/** The summary of all events of one connection monitor. */
export interface Seen {
  witness: string;
  beats: number;
  renewed: number;
  breaks: Break[];
  refused: { at: number; error: string }[];
  /** The longest gap between responses on an open connection, in milliseconds. */
  silence: number;
}

export class Tally {
  readonly seen: Seen;
  private since = 0;
  private open = false;

  constructor(witness: string) {
    this.seen = { witness, beats: 0, renewed: 0, breaks: [], refused: [], silence: 0 };
  }

  take(line: Line): void {
    const { seen } = this;
    switch (line.what) {
      case "opened": {
        const last = seen.breaks.at(-1);
        if (last !== undefined) last.away ??= line.at - last.at;
        [this.since, this.open] = [line.at, true];
        break;
      }
      case "renewed":
        seen.renewed++;
        this.open = false;
        break;
      case "beats":
        seen.beats += line.count;
        seen.silence = Math.max(seen.silence, line.silence);
        break;
      case "broke":
        this.breaks(line.at, line.error);
        break;
      case "refused":
        seen.refused.push({ at: line.at, error: line.error });
        break;
      default:
        line satisfies never;
    }
  }

  /** Records an unexpected exit of the monitor process as a break, because later failures would go unnoticed. */
  lost(at: number, error: string): void {
    this.breaks(at, error);
  }

  private breaks(at: number, error: string): void {
    this.seen.breaks.push({ at, error, age: this.open ? at - this.since : 0 });
    this.open = false;
  }
}
