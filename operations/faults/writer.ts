import type { Fault } from "./fault";
import { filtered } from "./filters";
import { onMachines, same } from "./onMachines";
import { kill, type Scripts } from "./unit";

/** Faults of the server that accepts writes for the database or a store. */
export const writerFaults: Fault[] = [
  ofWriter("writer-killed", "all daemons of the writer are killed at once (SIGKILL)", (units) => ({
    begin: kill("KILL", units),
    end: `systemctl start --no-block ${units}`,
  })),
  ofWriter("writer-stopped", "all daemons of the writer hang (SIGSTOP) and later resume", (units) => ({
    begin: kill("STOP", units),
    end: kill("CONT", units),
  })),
  ofWriter("writer-cut-off", "the writer is partitioned from its peers and clients", () =>
    // Keep SSH open so that the fault can be reverted.
    filtered("", {
      in: "iif lo accept; tcp dport 22 accept; drop",
      out: "oif lo accept; tcp sport 22 accept; drop",
    }),
  ),
];

function ofWriter(name: string, description: string, scripts: (units: string) => Scripts): Fault {
  return onMachines({
    name,
    does: description,
    kind: "writer",
    hits: ({ writer }) => [writer!.machine],
    scripts: ({ writer }) => same([writer!.machine], scripts(writer!.units.join(" "))),
  });
}
