import type { Fault } from "./fault.ts";
import { renderPacketFilterScripts } from "./filters.ts";
import { defineScriptedFault, assignScriptsToServers } from "./onMachines.ts";
import { renderSystemctlKill, type FaultScripts } from "./unit.ts";

/** Faults of the server that accepts writes for the database or a store. */
export const writerFaults: Fault[] = [
  defineWriterFault("writer-killed", "all daemons of the writer are killed at once (SIGKILL)", (units) => ({
    injectScript: renderSystemctlKill("KILL", units),
    revertScript: `systemctl start --no-block ${units}`,
  })),
  defineWriterFault("writer-stopped", "all daemons of the writer hang (SIGSTOP) and later resume", (units) => ({
    injectScript: renderSystemctlKill("STOP", units),
    revertScript: renderSystemctlKill("CONT", units),
  })),
  defineWriterFault("writer-cut-off", "the writer is partitioned from its peers and clients", () =>
    // Keep SSH open so that the fault can be reverted.
    renderPacketFilterScripts("", {
      in: "iif lo accept; tcp dport 22 accept; drop",
      out: "oif lo accept; tcp sport 22 accept; drop",
    }),
  ),
];

function defineWriterFault(name: string, description: string, scripts: (units: string) => FaultScripts): Fault {
  return defineScriptedFault({
    name,
    description,
    kind: "writer",
    listAffectedServers: ({ writer }) => [writer!.machine],
    scripts: ({ writer }) => assignScriptsToServers([writer!.machine], scripts(writer!.units.join(" "))),
  });
}
