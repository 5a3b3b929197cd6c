import * as pulumi from "@pulumi/pulumi";
import type { ConfigFile } from "../core/base/file.ts";
import type { Change } from "../core/diff/change.ts";
import type { Plan, PlannedServer } from "../core/plan/plan.ts";
import type { NodeFiles } from "../core/push/readNodeFiles.ts";
import type { DerivedSecrets } from "../core/secrets/derive.ts";
import type { Releases } from "../core/tiers/app/release.ts";
import type { MachineSource } from "./machines/machine.ts";
import type { NodeScripts } from "./scripts.ts";

/** The inputs that all server components of a cluster share. */
export interface ClusterContext {
  plan: Plan;
  secrets: DerivedSecrets;
  nodeFiles: NodeFiles;
  scripts: (node: PlannedServer) => NodeScripts;
  machines: MachineSource;
  change: Change;
  /** With `external.routed`: the floating IPs declared so far, by private address. */
  floatingIps?: Record<string, pulumi.Output<string>>;
  /** The author of the last change to each server's files, by server id. */
  signatures: Readonly<Record<string, string>>;
  /** Whether a database server was configured before. If so, the database cluster exists and must not be bootstrapped again. */
  isBootstrapped: boolean;
  /** Renders a server's configuration files and secret files. The secrets are in plain text. */
  content: (node: PlannedServer) => { files: ConfigFile[]; secrets: ConfigFile[] };
  /** The application releases that the stack file specifies, by group. */
  releases: Releases;
}

/** The resources that must complete before a server may be changed. */
export type PrerequisiteResources = pulumi.Resource[];

/** A server's place in the rollout. */
export interface ServerOrder {
  /**
   * After these, the server can be reached and has a steady gateway. A new server then gets its scripts, packages and
   * release, which start nothing.
   */
  reachable: PrerequisiteResources;
  /** The server's turn: nothing else changes on it before these have completed. */
  gate: PrerequisiteResources;
}

/** False under Pulumi's mocks, which cannot register resource hooks. */
export function canRegisterHooks(): boolean {
  return "registerErrorHook" in (pulumi.runtime.getMonitor() ?? {});
}
