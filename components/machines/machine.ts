import type * as pulumi from "@pulumi/pulumi";
import type { InternalServer, PlannedLoadBalancer } from "../../core/plan/plan.ts";

/** The parameters of an SSH connection. Host keys are always verified, including the jump host's. */
export interface SshConnection {
  host: pulumi.Input<string>;
  /** The SSH port. Defaults to 22. */
  port?: number;
  user: string;
  /** The SSH user and key versions, encoded as one string for the Pulumi state; see core/diff/logins.ts. */
  login?: string;
  /** The machine's public host key, one line. */
  hostKey: string;
  /**
   * The SSH private key in plain text, which remote.ts marks as secret. Use the shortest encoding, because the Pulumi
   * state holds up to 16 copies per server.
   */
  privateKey: string;
  /** The jump host, which may be a load balancer. */
  jump?: SshConnection;
  /** Whether a push that changes the network waits for a new login; see confirmNetworkChanges.ts. */
  confirmsNetworkChanges?: true;
}

/** A server that configuration can be pushed to: created in the cloud, or a dedicated or existing host. */
export interface Machine {
  /** The Nova server ID, or the host key that a host came with. When the ID changes, all files are uploaded again. */
  id: pulumi.Input<string>;
  ssh: SshConnection;
  /** The arguments of storage-volume.sh, if the server has a data volume or disk. */
  volumeArguments?: pulumi.Output<string>;
  /** The scripts that prepare a host to be managed, and release it again. Absent for a cloud server. */
  adoption?: { script: string; stdin: string; releaseScript: string };
  /** The steps that must complete before a push. A cloud server needs none, because its `id` waits for them. */
  prerequisites?: pulumi.Resource[];
  /** The fingerprint of the temporary SSH host key from cloud-init, if the server may still be using that key. */
  firstHostKey?: pulumi.Output<string | undefined>;
}

/** A host of the compact layout. */
export interface HostMachine extends Machine {
  /** The Nova instance, whose deletion takes everything on the host with it. */
  instance?: pulumi.Resource;
  /** The Neutron port that a cloud host passes on to its load balancer. */
  balancerPort?: {
    macAddress: pulumi.Output<string>;
    mtu: pulumi.Input<number>;
    declareFloatingIp: (parent: pulumi.Resource) => pulumi.Output<string>;
  };
}

/** Given the connection to a server, declares the steps that must complete before the server is stopped. */
export type BeforeServerStopHook = (ssh: SshConnection) => pulumi.Resource[];

/** Supplies a cluster's servers, by creating them in OpenStack or by connecting to hosts. */
export interface MachineSource {
  /** The private SSH key, marked secret. */
  readonly clientKey: pulumi.Output<string>;
  /** Public host keys in known_hosts(5) format, one line per server. */
  readonly knownHosts: pulumi.Input<string[]>;
  /** The resources that the servers share, such as networks and security groups. */
  readonly shared: pulumi.Resource[];
  /** @param dependencies the resources that must complete before the load balancer's IP addresses change */
  loadBalancer(
    node: PlannedLoadBalancer,
    before: BeforeServerStopHook,
    parent: pulumi.Resource,
    dependencies: pulumi.Resource[],
  ): Machine;
  /** @param jump the load balancer through which the server is reached, if any */
  internalServer(
    node: InternalServer,
    jump: SshConnection | undefined,
    before: BeforeServerStopHook,
    parent: pulumi.Resource,
  ): Machine;
}
