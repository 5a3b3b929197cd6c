import { afterEach } from "node:test";
import type { Machine } from "./machine.ts";

/** Prints the VRRP state changes and systemd unit failures of the last two minutes. */
const RECENT_EVENTS_SCRIPT = `journalctl -q -o short-precise --no-hostname --since -2min |
grep -E 'Entering|checker.pl|VRRP_Script.*(failed|succeeded|timed)|Failed (to start|with result)|Dependency failed' |
grep -vE '\\((EXTERN6|INTERN)\\)|run-[up][0-9]' | cut -c 8-19,23-130 | tail -n 20`;

/**
 * Appends the machines' recent logs to the error of a failed test. The machines are deleted before anyone reads the
 * error, and remote runs often keep only the errors. Call this before the first test is declared.
 */
export function attachLogsOnFailure(machines: () => readonly Machine[]): void {
  afterEach(async (context) => {
    // `context.error` is missing from the type definitions.
    const cause = (context as { error?: Error }).error?.cause;
    if (!(cause instanceof Error)) return;
    for (const machine of machines()) {
      const { stdout } = await machine.run(RECENT_EVENTS_SCRIPT);
      if (stdout !== "")
        cause.stack = `${cause.stack ?? cause.message}\n${machine.name} has logged:\n${stdout.trimEnd()}`;
    }
  });
}
