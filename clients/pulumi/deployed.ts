import { exportStackState, type Stack } from "./stack.ts";
import { type SshAccess, buildSshAccess } from "./sshAccess.ts";
import type { StateResource, ExportedDeployment } from "../../core/state/resources.ts";
import { parseDeployedState } from "../../core/state/parseState.ts";
import type { Deployed } from "../../core/state/deployed.ts";
import type { DeployedInventory } from "../../core/state/inventory.ts";
import { SshClient, type SshClientOptions } from "../ssh/sshClient.ts";

export type { DeployedMachine, DeployedPort } from "../../core/state/inventory.ts";

/** The deployed cluster, with the credentials to log in to it. */
export interface DeployedCluster extends DeployedInventory {
  sshAccess: SshAccess;
}

export async function readDeployedCluster(stack: Stack): Promise<DeployedCluster> {
  return parseDeployedCluster(parseStateResources(await exportStackState(stack, "--show-secrets")));
}

/** @param resources the resources of a state export, with secrets decrypted */
export function parseDeployedCluster(resources: readonly StateResource[]): Deployed & DeployedCluster {
  const deployed = parseDeployedState(resources);
  const connections = new Map(deployed.sshServers?.map(({ name, connection }) => [name, connection]));
  const jumpHosts = deployed.sshServers?.filter(({ role }) => role === "load-balancer").map(({ name }) => name);
  return { ...deployed, sshAccess: { ...buildSshAccess(connections), jumpHosts } };
}

/** Opens SSH access to the servers, using the connections recorded in the state. */
export function openSshToDeployedServers({ sshAccess }: DeployedCluster, options?: SshClientOptions): SshClient {
  return new SshClient(sshAccess, options);
}

export function parseStateResources(text: string): StateResource[] {
  return (JSON.parse(text) as { deployment?: ExportedDeployment }).deployment?.resources ?? [];
}
