import { createHash } from "node:crypto";
import type { z } from "zod";
import type { KeyEffect } from "../../base/effect";
import type { ConfigFile } from "../../base/file";
import type { Daemon } from "../daemon";
import type { Failover } from "../failover";
import type { Vendor } from "./vendor";

/**
 * A service for applications that has a server of its own in each datacenter, and is reached at the internal VIP. A folder beside this
 * file has all that is known of one: this, and `kind-NAME.sh` for machines (see node/role-store.sh). Stack file, servers, firewalls,
 * load balancers, the order of a rollout, `verify`, `patch` and `replace` follow from it.
 */
export interface Store<Keys extends z.ZodRawShape = z.ZodRawShape> {
  /** What messages call it. */
  title: string;
  /** Its keys below `stores.NAME`, beside `flavor` and `image`. */
  keys: Keys;
  /** What changing each does to a cluster that runs. */
  effects: Record<keyof Keys, KeyEffect>;
  /** Which addresses its servers have, for life; no other store's. See core/plan/addresses.ts. */
  row: 0 | 1 | 2 | 3;
  /** TCP, on each server and on the internal VIP. */
  port: number;
  /** TCP, on which its servers reach each other. */
  peerPorts: { port: number; why: string }[];
  /** By which load balancers choose the one server that gets all clients. */
  check: DialogueStep[];
  /** Seconds after which load balancers give up a server that hangs, by default 4: until then it keeps its clients from a new writer. */
  silence?(settings: z.output<z.ZodObject<Keys>>): number;
  /** Who passes the check while all are well. Of `all` the first one gets the clients, and the others stand by. */
  passes: "writer" | "all";
  /** Whether it can't be relied on with one server of two. */
  needsMajority: boolean;
  /** Whether applications and its own servers log in. Their passwords are turned over with that of the databases. */
  passwords: boolean;
  /** Where a server that misses a step of turning them over can't join the others, or keeps them from theirs. */
  passwordsNeedAll?: true;
  /** Where its servers read theirs at their start alone. */
  restartsForPasswords?: true;
  /** Where a user has one password at a time: each has a user of its own, see {@link userOf}. */
  userPerPassword?: true;
  /** With it, `keys` has those of `vendorKeys`. */
  vendor?: Vendor;
  /** Further lines of {@link STORE_FACTS}, for what its scripts bring into force without a restart. */
  facts?(settings: z.output<z.ZodObject<Keys>>): string;
  /** What a server has beside what every internal server has. It restarts for each. /etc/ha-cluster is root's alone. `places`: of all servers that there can be. */
  files(settings: z.output<z.ZodObject<Keys>>, address: string, places: readonly string[]): ConfigFile[];
  daemons: Daemon[];
  /** Without it `npm run drill` has no faults of its writer. */
  failover?(settings: z.output<z.ZodObject<Keys>>): Failover;
  /** The first push installs them, `npm run patch` alone updates them (but the vendor's), and `verify` compares their versions. */
  packages: string[];
}

/** A line, and regular expressions without blanks that its answer has to meet; or bytes, and some that are among its answer's, as hex. */
export interface DialogueStep {
  send: string;
  expect: string[];
  binary?: true;
}

/** The same in the scripts of those that have `userPerPassword`. */
export function userOf(password: string): string {
  return `app-${createHash("sha256").update(password).digest("hex").slice(0, 8)}`;
}

/** Lines KEY=VALUE on each server, for its scripts and units; see node/role-store.sh. */
export const STORE_FACTS = "/etc/ha-cluster/store";
export const STORE_SECRETS = "/etc/ha-cluster/secrets/store";
export const STORE_ACCEPTED = "/var/lib/ha-cluster/store-accepted";
