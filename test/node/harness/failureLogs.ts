import { afterEach } from "node:test";
import type { Machine } from "./machine";

/** Of the two minutes before: why VIPs have moved, and what systemd could not start or keep running. */
const ASK = `journalctl -q -o short-precise --no-hostname --since -2min |
grep -E 'Entering|VRRP_Script.*(failed|succeeded|timed)|Failed (to start|with result)|Dependency failed' |
grep -vE '\\((EXTERN6|INTERN)\\)|run-u' | cut -c 8-19,23-130 | tail -n 12`;

/**
 * Has the error of a test that fails end with what its machines have logged: they are gone when anybody reads it, and of a run on
 * another host there is often nothing but the errors. Call it before the first test is declared.
 */
export function tellLastWords(machines: () => readonly Machine[]): void {
  afterEach(async (context) => {
    // Node has it since 20.12, and its types don't.
    const cause = (context as { error?: Error }).error?.cause;
    if (!(cause instanceof Error)) return;
    for (const machine of machines()) {
      const { stdout } = await machine.run(ASK);
      if (stdout !== "")
        cause.stack = `${cause.stack ?? cause.message}\n${machine.name} has logged:\n${stdout.trimEnd()}`;
    }
  });
}
