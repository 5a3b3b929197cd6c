import type { ClusterSummary } from "../../core/plan/describe.ts";
import type { ExportedDeployment } from "../../core/state/resources.ts";
import { StateIndex } from "../../core/state/StateIndex.ts";
import type { Stack } from "../pulumi/stack.ts";
import { SshClient } from "./sshClient.ts";

/** The stack outputs of the Pulumi program. */
export interface ClusterOutputs extends ClusterSummary {
  sshPrivateKey: string;
  sshKnownHosts: string[];
}

/** An SSH client together with the stack outputs, for drills and benchmarks, which select servers by role and place. */
export class Fleet extends SshClient {
  readonly outputs: ClusterOutputs;

  constructor(outputs: ClusterOutputs) {
    super(outputs);
    this.outputs = outputs;
  }

  static async open(stack: Stack): Promise<Fleet> {
    const outputs = await readClusterOutputs(stack);
    if (outputs.servers === undefined)
      throw new Error(`Stack ${stack.options.name} has no outputs yet. Run pulumi up to create the cluster`);
    return new Fleet(outputs as ClusterOutputs);
  }

  /** Lists the names of all servers, or of those with the given role. */
  listServers(role?: string): string[] {
    const servers = Object.entries(this.outputs.servers);
    return servers.filter(([, server]) => role === undefined || server.role === role).map(([name]) => name);
  }
}

/** Reads the cluster's outputs from the state, with secrets decrypted. A program with `HaCluster` need not export them. */
export async function readClusterOutputs(stack: Stack): Promise<Partial<ClusterSummary>> {
  const text = await stack.runOrThrow(["stack", "export", "--show-secrets", "--stack", stack.options.name]);
  return new StateIndex((JSON.parse(text) as { deployment: ExportedDeployment }).deployment.resources ?? []).outputs;
}
