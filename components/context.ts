import type * as pulumi from "@pulumi/pulumi";
import type { ConfigFile } from "../core/base/file";
import type { NodeFiles } from "../core/scripts/readNodeFiles";
import type { Change } from "../core/diff/change";
import type { Plan, PlannedServer } from "../core/plan/plan";
import type { DerivedSecrets } from "../core/secrets/derive";
import type { Releases } from "../core/tiers/app/release";
import type { MachineSource } from "./machines/machine";
import type { NodeScripts } from "./scripts";

/** What every server of a cluster shares. */
export interface Context {
  plan: Plan;
  secrets: DerivedSecrets;
  nodeFiles: NodeFiles;
  scripts: (node: PlannedServer) => NodeScripts;
  machines: MachineSource;
  change: Change;
  /** Who has made each server's files what they are, by its id. */
  signatures: Readonly<Record<string, string>>;
  /** A database of this stack was pushed to before, so that its cluster exists and no machine may found one. */
  founded: boolean;
  /** What is pushed to a server; its secrets in the clear. */
  content: (node: PlannedServer) => { files: ConfigFile[]; secrets: ConfigFile[] };
  /** What applications run, by group, as far as the stack file says it. */
  releases: Releases;
}

/** What has to be done before a server may be touched. */
export type Gate = pulumi.Resource[];
