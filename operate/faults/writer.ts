import type { Fault } from "./fault";
import { filtered } from "./filters";
import { onMachines, same } from "./onMachines";
import { kill, type Scripts } from "./unit";

/** What happens to the server that takes all writes, of the database or of a store. */
export const writerFaults: Fault[] = [
  ofWriter("writer-killed", "all daemons of the writer are killed at once (SIGKILL)", (units) => ({
    begin: kill("KILL", units),
    end: `systemctl start --no-block ${units}`,
  })),
  ofWriter("writer-stopped", "all daemons of the writer hang (SIGSTOP), and go on later", (units) => ({
    begin: kill("STOP", units),
    end: kill("CONT", units),
  })),
  ofWriter("writer-cut-off", "the writer is cut off from its peers and from its clients", () =>
    // SSH stays, as a way to end it.
    filtered("", {
      in: "iif lo accept; tcp dport 22 accept; drop",
      out: "oif lo accept; tcp sport 22 accept; drop",
    }),
  ),
];

function ofWriter(name: string, does: string, scripts: (units: string) => Scripts): Fault {
  return onMachines({
    name,
    does,
    kind: "writer",
    hits: ({ writer }) => [writer!.machine],
    scripts: ({ writer }) => same([writer!.machine], scripts(writer!.units.join(" "))),
  });
}
