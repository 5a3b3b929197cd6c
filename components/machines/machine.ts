import type * as pulumi from "@pulumi/pulumi";
import type { InternalServer, PlannedLoadBalancer } from "../../core/plan/plan";

/** How a machine is reached; host keys are always verified, on the way too. */
export interface Door {
  host: string;
  /** 22 unless given. */
  port?: number;
  user: string;
  /** How the state has who logs in, where that is more than the user; see core/diff/logins.ts. */
  login?: string;
  /** The machine's public host key, one line. */
  hostKey: string;
  /** In the clear; remote.ts marks it secret. In the shortest form: the state has it up to 16 times for each machine. */
  privateKey: string;
  /** Who stands between: a load balancer, or a jump host. */
  jump?: Door;
}

/** A machine that can be pushed to, wherever it comes from. */
export interface Machine {
  /** Another one is another machine, and gets everything anew. */
  id: pulumi.Input<string>;
  door: Door;
  /** What a host that somebody else built has to be told before anything of it is replaced; absent where it is made. */
  adoption?: string;
  /** Fingerprint of the host key that it booted with, where it may still show that; see replaceFirstHostKey.ts. */
  firstHostKey?: pulumi.Output<string | undefined>;
}

/** Told how a machine is reached, says what has to be done before anything that stops it. */
export type Before = (door: Door) => pulumi.Resource[];

/** Where the machines of a stack come from. */
export interface MachineSource {
  /** The private key that logs in, marked secret. */
  readonly clientKey: pulumi.Output<string>;
  /** Public host keys as known_hosts(5) wants them, one line per machine. */
  readonly knownHosts: string[];
  /** What its machines have in common. */
  readonly shared: pulumi.Resource[];
  /** @param turn what has to be done before its addresses change, where they do */
  loadBalancer(node: PlannedLoadBalancer, before: Before, parent: pulumi.Resource, turn: pulumi.Resource[]): Machine;
  /** @param jump the load balancer by way of which the machine is reached, if it is by one */
  internalServer(node: InternalServer, jump: Door | undefined, before: Before, parent: pulumi.Resource): Machine;
}
