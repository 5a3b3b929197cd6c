import { type ConfigFile, file } from "../../base/file";
import type { Daemon } from "../daemon";
import { type DatabaseCluster, renderMembers, WITNESS_SETTINGS_FILE } from "./cluster";
import { engineOf } from "./engines";

/** Renders the witness-specific files. See docs/witness.md. */
export function witnessFiles(cluster: DatabaseCluster): ConfigFile[] {
  const { service, unit, facts } = engineOf(cluster).witness;
  const node = cluster.witness!;
  return [
    file(
      WITNESS_SETTINGS_FILE,
      `ENGINE=${cluster.engine}\nSERVICE=${service}\n${renderMembers(cluster, node)}\n${facts(cluster, node)}`,
    ),
    file(`/etc/systemd/system/${service}.service`, unit(cluster, node)),
  ];
}

/**
 * Returns the quorum witness daemon that a server's configuration files define, or undefined if the server is not a
 * witness.
 */
export function deployedWitness(files: readonly { path: string; text: string }[]): Daemon | undefined {
  const service = /^SERVICE=(.+)$/m.exec(files.find(({ path }) => path === WITNESS_SETTINGS_FILE)?.text ?? "")?.[1];
  if (service === undefined) return undefined;
  return {
    unit: `${service}.service`,
    runs: "always",
    configPaths: new RegExp(`/${service}\\.service$`),
    since: "main",
  };
}
