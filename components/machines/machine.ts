import type * as pulumi from "@pulumi/pulumi";
import type { InternalServer, PlannedLoadBalancer } from "../../core/plan/plan";

/** The parameters of an SSH connection. Host keys are always verified, including the jump host's. */
export interface SshConnection {
  host: string;
  /** Defaults to 22. */
  port?: number;
  user: string;
  /** The login as the state records it, if that includes key versions in addition to the user; see core/diff/logins.ts. */
  login?: string;
  /** The machine's public host key, one line. */
  hostKey: string;
  /** In plain text; remote.ts marks it secret. Use the shortest encoding: the state holds up to 16 copies per server. */
  privateKey: string;
  /** The jump host, which may be a load balancer. */
  jump?: SshConnection;
}

/** A server that configuration can be pushed to: either created in the cloud or an existing host. */
export interface Machine {
  /** A changed id means a different machine, to which everything is pushed again. */
  id: pulumi.Input<string>;
  ssh: SshConnection;
  /** The input of adopt.sh, which runs before an existing host is taken over. Absent for a cloud server. */
  adoption?: string;
  /** The fingerprint of the first-boot host key, if the server may still be using it. */
  firstHostKey?: pulumi.Output<string | undefined>;
}

/** Given the connection to a server, declares the steps that must complete before the server is stopped. */
export type BeforeStop = (ssh: SshConnection) => pulumi.Resource[];

/** Provides the servers of a stack. */
export interface MachineSource {
  /** The private SSH key, marked secret. */
  readonly clientKey: pulumi.Output<string>;
  /** Public host keys in known_hosts(5) format, one line per server. */
  readonly knownHosts: string[];
  /** The resources that the servers share, such as networks and security groups. */
  readonly shared: pulumi.Resource[];
  /** @param dependencies the resources that must complete before its addresses change */
  loadBalancer(
    node: PlannedLoadBalancer,
    before: BeforeStop,
    parent: pulumi.Resource,
    dependencies: pulumi.Resource[],
  ): Machine;
  /** @param jump the load balancer through which the server is reached, if any */
  internalServer(
    node: InternalServer,
    jump: SshConnection | undefined,
    before: BeforeStop,
    parent: pulumi.Resource,
  ): Machine;
}
