import { type ConfigFile, file } from "../../base/file.ts";
import type { Daemon } from "../daemon.ts";
import { type DatabaseCluster, renderClusterMemberSettings, WITNESS_SETTINGS_FILE } from "./cluster.ts";
import { getDatabaseEngine } from "./engines.ts";

/** Renders the settings file and systemd unit of the database's quorum witness. See docs/databases.md. */
export function renderWitnessFiles(cluster: DatabaseCluster): ConfigFile[] {
  const { service, renderSystemdUnit, renderScriptSettings } = getDatabaseEngine(cluster).witness;
  const node = cluster.witness!;
  return [
    file(
      WITNESS_SETTINGS_FILE,
      `ENGINE=${cluster.engine}\nSERVICE=${service}\n${renderClusterMemberSettings(cluster, node)}\n${renderScriptSettings(cluster, node)}`,
    ),
    file(`/etc/systemd/system/${service}.service`, renderSystemdUnit(cluster, node)),
  ];
}

/** Whether both datacenters can keep a writable node after losing their link, by replicating through the witness. */
export function canWriteOnBothSides(cluster: DatabaseCluster): boolean {
  return cluster.witness !== undefined && getDatabaseEngine(cluster).writerSelection === "sticky";
}

/**
 * Returns the quorum witness daemon that a server's configuration files define, or undefined if the server is not a
 * witness.
 */
export function detectWitnessDaemon(files: {
  readSettings(path: string): Partial<Record<string, string>>;
}): Daemon | undefined {
  const service = files.readSettings(WITNESS_SETTINGS_FILE)["SERVICE"];
  if (service === undefined) return undefined;
  return {
    unit: `${service}.service`,
    runMode: "always",
    configPaths: new RegExp(`/${service}\\.service$`),
    configLoadedAtStartOf: "main",
  };
}
