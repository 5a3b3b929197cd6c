import type { FloatingIps } from "../config/spec.ts";
import type { Role } from "../plan/servers.ts";
import type { DeploymentPart, PushedFile } from "./pushedFiles.ts";

/** The part of {@link Deployed} that commands such as `verify` work with. */
export interface DeployedInventory {
  machines: DeployedMachine[];
  /**
   * For each server role, the script versions that the last `pulumi up` tried to install: one per application runtime,
   * database engine or data store. Undefined if an older ha-cluster recorded none.
   */
  scripts?: Record<Role, string[]>;
  /** The cluster's public URLs. Undefined if the first `pulumi up` stopped before saving its stack outputs. */
  urls?: string[];
  floatingIps?: FloatingIps;
  /** The `quorumRisk` stack output: a warning that a cluster with only two datacenters can lose its quorum. */
  quorumRisk?: string;
  /** The last `pulumi up` and whether it finished. Undefined if an older ha-cluster recorded no author. */
  last?: { number: number; by: RunAuthor; ended: boolean };
  /** The servers that have been deployed to, with their recorded connections. Empty unless secrets are decrypted. */
  sshServers?: { name: string; role: string; connection: RecordedSshConnection }[];
  cloud: {
    /** Whether the stack has any OpenStack resources. */
    used: boolean;
    /** The configuration of the OpenStack provider, such as `cloud`. */
    provider: Record<string, unknown>;
    /** Names of security groups by id. */
    groups: Map<string, string>;
    rules: Set<string>;
  };
}

export interface DeployedPort {
  /** The ID of the Neutron port. Empty if the Pulumi state no longer records it. */
  id: string;
  /** The name of the Neutron port. */
  name: string;
  addresses: string[];
  /** The ID of the Neutron network. Undefined if the port is missing from the state. */
  network?: string;
  /**
   * The Neutron port's Pulumi URN. Undefined if the port is missing from the state and only its server refers to it.
   */
  urn?: string;
}

/** A Nova server or an existing host, even if only the stack outputs or some of its resources name it. */
export interface DeployedMachine {
  /** The server's ID in the Pulumi state. */
  id: string;
  /** The host name. */
  name: string;
  role: Role;
  /** Undefined if the stack outputs don't list the server. */
  datacenter?: string;
  files: PushedFile[];
  /**
   * The version of the scripts last deployed to the server. Undefined if an older ha-cluster deployed them without a
   * version. {@link files} includes the scripts only if their version is the newest.
   */
  scripts?: string;
  /**
   * The URNs of the Pulumi Commands that deploy the server's scripts, secrets and configuration. An entry is missing if
   * its Command never finished on the current Nova instance.
   */
  commands: Partial<Record<DeploymentPart, string>>;
  /** When the configuration was last deployed, in RFC 3339 format. */
  pushedAt?: string | undefined;
  /** The URN of the CopyToRemote resource that uploads the scripts. */
  copy?: string;
  /** Whether Pulumi creates the server in OpenStack. */
  isCloudServer: boolean;
  isDedicatedHost?: true;
  /** The ID of a guest's host. */
  runsOn?: string;
  /** The server's Nova instance, or the record of a dedicated host or guest. Undefined if the Pulumi state has none. */
  server?: { id: string; urn: string };
  /** The Nova ID of the server group that the server belongs in. */
  serverGroup?: string;
  /** The URNs of a storage data node's Cinder volume, and of the Command that sets it up on the server. */
  volume?: { urn: string; command?: string };
  /** The server's Neutron ports, in the order of its network interfaces. */
  ports: DeployedPort[];
  /** The URN of a load balancer's floating IP. */
  floatingIpUrn?: string;
}

/** Whether ha-cluster manages the machine entirely, as opposed to an existing host. */
export function isOwnedMachine({
  isCloudServer,
  isDedicatedHost,
  runsOn,
}: Pick<DeployedMachine, "isCloudServer" | "isDedicatedHost" | "runsOn">): boolean {
  return isCloudServer || isDedicatedHost === true || runsOn !== undefined;
}

/** The SSH connection that a Command resource used to deploy to a server. */
export interface RecordedSshConnection {
  host: string;
  port?: number;
  user: string;
  hostKey: string;
  privateKey: string;
  proxy?: RecordedSshConnection;
}

/** Who started a `pulumi up`, when, and from which checkout. */
export interface RunAuthor {
  /** The operator's user name and host name, such as `ann@admin1`. */
  who: string;
  /** The user's name in the Git configuration. */
  name?: string;
  /** The start time of the run in ISO 8601 format, to the second. */
  at: string;
  /** The checked-out commit. Absent outside a Git repository. */
  commit?: string;
  /**
   * The commit's tree ID, which identifies the same content under a different commit. `committed` is the commit time in
   * seconds.
   */
  tree?: string;
  committed?: number;
  /** Whether the checkout had uncommitted changes. */
  changed?: boolean;
  /** The Git blob ID of the stack file. */
  file?: string;
  /** The version of ha-cluster. Older releases did not record it. */
  version?: string;
}
