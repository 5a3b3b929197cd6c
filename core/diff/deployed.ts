import type { Role } from "../plan/servers";
import type { Known } from "../tiers/app/release";
import type { SecretVersions } from "../config/spec";
import type { Version } from "../plan/versions";

/** One resource of a stack's state, as `pulumi stack export` prints it. */
export interface Resource {
  urn: string;
  type: string;
  id?: string;
  inputs?: Record<string, unknown>;
  outputs?: Record<string, unknown>;
  /** Replaced already, and about to be deleted. */
  delete?: boolean;
  /** Deleted already, and about to be created again. */
  pendingReplacement?: boolean;
  /** Why the last change of it did not come to its end, though its inputs stand in the state as if it had. */
  initErrors?: string[];
}

/** What Pulumi had begun when it was killed. */
export interface Pending {
  type: string;
  resource: Resource;
}

/** What stands of a stack. */
export interface Deployed {
  /** By id, sorted. */
  servers: DeployedServer[];
  /** Ids of servers that have ports and no machine: it is gone, or could not be made. */
  traces: string[];
  /** The customer's name that networks and servers have; absent before the first of them. */
  customer?: string;
  /** The name that server groups have. */
  clusterName?: string;
  /** Nova's ids of those groups. */
  serverGroups: Partial<Record<Role, string>>;
  /** What the internal network was built as: of its first subnet, which stays when it grows. */
  internalCidr?: string;
  /** As many allowed address pairs as a port on the provider's network has. */
  pairs: number;
  /** Neutron's id of the provider's network that the load balancers are on. */
  externalNetwork?: string;
  /** What the ports are called by which Neutron holds its VIPs; see {@link vipPort}. */
  reserved: string[];
  /** From the stack's outputs, which a failed `up` writes as if it were done: only for servers that don't have one. */
  sshUser?: string;
  /** The words of the last pause between load balancers and applications; see core/diff/transitions.ts. */
  pause?: string;
  /** The words of the last time that databases were told of other passwords; see core/diff/secretVersions.ts. */
  passwords: Partial<Record<PasswordStep, string>>;
  /** That the program logs in by, as it was noted when the last run began; by earlier releases, in the key pair of servers. */
  publicKey?: string;
  /** Whether a database was pushed to once, even if its machine is gone since. */
  founded: boolean;
  /** What servers of groups are called of which one was pushed to once, likewise; sorted. */
  foundedGroups: string[];
  /** Text that the last push of each server's configuration carried, by server id. */
  bundles: Record<string, string>;
  /** Who has made it so, as far as a release did that says it; see core/diff/author.ts. */
  signed: Record<string, string>;
  /** The same of the last push that was for the time until others had been changed; see core/diff/transitions.ts. */
  betweens: Record<string, string>;
  /** Ids of the load balancers that have the Command of a health check transition; see core/diff/healthTransition.ts. */
  relaxedChecks?: string[];
  /** What the cloud was asked to create when a run was cut, by name: nobody knows whether it has. */
  begun: string[];
  /** After what that configuration was pushed, which had to be proved anew; by the ids of all that have one. */
  after: Record<string, string | undefined>;
  /** The same of the other pushes. */
  othersAfter: Record<OtherPush, Record<string, string | undefined>>;
  rollout: Rollout;
  /** What the last run was to have applications run, by group. */
  releases: Known;
  /** The release that was brought to each application server last, by its id. */
  brought: Record<string, string>;
  /** On which machine that was; see {@link machinesIn}. */
  broughtTo: Record<string, string>;
  /** Version of the scripts that each has which was ever pushed to, by id; undefined for those of an earlier release. */
  versions: Record<string, string | undefined>;
}

/** By its address, whatever the VIP is called: a name may go from one to another, which Neutron need not know. A URN has colons. */
export function vipPort(address: string): string {
  return `vip-${address.replaceAll(":", "-")}`;
}

export type PortName = "external" | "internal";

/** One machine that Nova made, as the state has it. */
export interface DeployedServer {
  id: string;
  role: Role;
  /** Nova's id. */
  machine: string;
  hostname: string;
  zone: string;
  flavor: string;
  /** Name of its image, and Glance's id. */
  image: string;
  imageId: string;
  /** Fixed addresses by port, in Neutron's order; of one that is lost those that the server was told. */
  addresses: Partial<Record<PortName, string[]>>;
  /** The address by which a load balancer is reached; absent where its port is gone. */
  way?: string;
  /** Neutron's id of a load balancer's port on the external network. */
  externalPort?: string;
  /** Its ports that the state has no more: they are made anew. */
  lostPorts: PortName[];
  /** Whether all that belongs on it was pushed once: from then on it may serve, and have data. */
  pushed: boolean;
  /** Whether it was found in the cloud: it may have data, though the state knows of no push. */
  adopted?: true;
  /** Fingerprint of the host key in its user data; absent where an earlier release has put its own one there. */
  firstHostKey?: string;
  /** Whether the state knows of no login to this very machine by its own host key. */
  unvisited?: true;
  /** Whether its scripts know how to say farewell. */
  knowsFarewell: boolean;
  /** Who can log in to it, as logins.ts has it; absent where it was last pushed to by a release that did not say so. */
  user?: string;
  /** The words of the last time that another user was let in. */
  login?: string;
  /** The words of the last time that a key was let in no more. */
  forgot?: string;
  /** The same of another host key that it was given. */
  shown?: string;
  /** The same of old ones that were taken away. */
  hidden?: string;
  /** Why it said farewell the last time, if it ever did. */
  farewell?: string;
  /** The words of the last time that it was pushed to for the time between, if it ever was; see core/diff/transitions.ts. */
  between?: string;
  /** Of a store's: the words of the last time that it was told to accept several passwords, and one again. */
  acceptsAll?: string;
  acceptsOne?: string;
  /** Nova's or the provider's words of a change that did not come to its end. */
  failed?: string;
}

/**
 * The last `pulumi up` of a stack. Pulumi's own notes would not do: a push whose connection broke has failed, though the machine
 * went on and has the new files; and of what a killed run had begun most is forgotten when the next one begins.
 */
export interface Rollout {
  /** Of all runs of the stack, from 1; 0 for one by a release that noted nothing. */
  number: number;
  /** Whether all that it brought has arrived. */
  ended: boolean;
  /** Otherwise, by server id: texts that a machine may have, beside the one that the state says; none of those that are new. */
  brings: Record<string, string[]>;
  /** Who began it; absent where a release did that noted nobody. */
  by?: Author;
  /** What it has written into the cloud; see program/cloud/runNotes.ts. */
  note?: string;
  /** Of secrets; see secretVersions.ts. */
  versions?: Versions;
  /** Digests of the certificates that load balancers may serve; absent where a release began it that noted none. */
  certificates?: string[];
  /** Of secrets that the stack file gives; absent where a release began it that noted none. */
  secrets?: SecretMarks;
}

/** Who began a `pulumi up`, when, and with what. */
export interface Author {
  /** E.g. `ann@admin1`. */
  who: string;
  /** What git calls them. */
  name?: string;
  /** ISO 8601, to the second. */
  at: string;
  /** Of the program's checkout; absent where there is no git. */
  commit?: string;
  /** Git's id of all that is in that commit, and when it was made, in seconds: the same may come into a history by another one. */
  tree?: string;
  committed?: number;
  /** Whether that had changes which were not committed. */
  changed?: boolean;
  /** Git's id of the stack file's text. */
  file?: string;
}

/**
 * Marks by which the next run knows again what servers were brought of secrets that the stack file gives. The state has the secrets themselves
 * encrypted, and whoever reads it learns nothing from these: {@link DerivedSecrets.marks}.
 */
export interface SecretMarks {
  /** Of the root secret that made the marks. */
  root: string;
  /** Absent where the file gives none. */
  vrrpPassword?: string;
  /** By their keys; absent where there are no backups. */
  backup?: Record<string, string>;
  /** Of the passwords of `database.users`, by name; absent where there are none. */
  users?: Record<string, string>;
  /** Of applications' secret variables, by group and name. */
  environments: Record<string, Record<string, string>>;
}

/**
 * Of each kind of secret, the versions that any server may have, the one of the stack file last. No server can be asked, and
 * the state has secrets encrypted: each run notes this of itself before it touches anything.
 */
export type Versions = Record<keyof SecretVersions, Version[]>;

/** Names of the Commands, too. */
export type PasswordStep = "database-passwords" | "database-password";

/** What is pushed to a machine before its configuration, in this order; of those that we made no adoption. */
export const OTHER_PUSHES = ["scripts", "adoption", "secrets"] as const;

export type OtherPush = (typeof OTHER_PUSHES)[number];
