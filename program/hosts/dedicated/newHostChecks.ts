import { join } from "node:path";
import type { Problem } from "../../../core/config/problems.ts";
import { formatNameList } from "../../../core/config/schema/messages.ts";
import { configKeyForHostKey } from "../../../core/hosts/diff/dedicatedHosts.ts";
import type { DedicatedHostsPlan, Plan, PlannedServer } from "../../../core/plan/plan.ts";
import { readScript } from "../../../core/push/readNodeFiles.ts";
import { listInstallationAddresses } from "../../../core/push/render/network.ts";
import { getDatabaseEngine } from "../../../core/tiers/database/engines.ts";
import type { DebianLimit } from "../../../core/tiers/debianLimit.ts";
import { formatDiskArguments, STORAGE_DEBIAN_LIMIT } from "../../../core/tiers/storage/storage.ts";
import { getStoreDefinition } from "../../../core/tiers/store/stores.ts";
import { formatNetwork, networkContainsIp, networksOverlap, parseIp } from "../../../core/config/ip.ts";
import { parseNetworkOrThrow } from "../../../core/plan/addresses.ts";
import { COMPACT_DEBIAN_RELEASE } from "../../../core/tiers/compact/plan/hosts.ts";

/** A check of a new or reinstalled host, which must pass before any host of the cluster is changed. */
export interface NewHostCheck {
  /** Returns a shell script that runs as root and changes nothing, or undefined if the check does not apply. */
  buildScript: (node: PlannedServer, plan: DedicatedHostsPlan) => string | undefined;
  /** Finds the problems in what that script printed. */
  judge: (output: string, node: PlannedServer, plan: DedicatedHostsPlan) => Problem[];
}

/** Returns the values of the lines with that key. */
type HostFacts = (key: string) => string[];

type Finding = Omit<Problem, "path">;

const SUPPORTED_RELEASES = [12, 13];

/** Checks that a host is the one that the plan describes, and that nothing else uses it. */
export const EMPTY_HOST_CHECK: NewHostCheck = {
  buildScript: () => readScript(join(import.meta.dirname, "../../../core/hosts/on-demand/empty-host.sh")),
  judge: (output, node, plan) => {
    const facts: HostFacts = (key) => output.match(new RegExp(`(?<=^${key} ).*`, "gm")) ?? [];
    const network = node.role === "host" ? checkCompactNetwork(facts, node, plan) : checkNetwork(facts, node, plan);
    return [...checkSystem(facts, node, plan), ...network, ...checkUnused(facts)].map(({ cause, hint }) => ({
      path: configKeyForHostKey(node.id),
      cause: `${node.hostname} ${cause}`,
      hint,
    }));
  },
};

function* checkSystem(facts: HostFacts, node: PlannedServer, plan: Plan): Generator<Finding> {
  const [[release], [hostname = ""], missing] = [facts("release"), facts("hostname"), facts("missing")];
  const supported = node.role === "host" ? [COMPACT_DEBIAN_RELEASE] : SUPPORTED_RELEASES;
  const version = supported.find((each) => release === `debian-${each}`);
  const limit = findDebianLimit(node, plan);
  if (version === undefined)
    yield { cause: `runs ${release!}`, hint: `install Debian ${limit?.newest ?? supported.join(" or ")}` };
  else if (limit && version > limit.newest)
    yield { cause: `runs Debian ${version}, where ${limit.reason}`, hint: `install Debian ${limit.newest}` };
  if (hostname !== node.hostname)
    yield {
      cause: `is called ${hostname}`,
      hint: `if it is the right machine, run \`hostnamectl set-hostname ${node.hostname}\` on it`,
    };
  if (facts("mirror").length > 0)
    yield { cause: "has no Debian mirror in its apt sources", hint: "add one, and check it with `apt-get update`" };
  if (missing.length > 0)
    yield {
      cause: `lacks ${formatNameList(missing)}`,
      hint: "install systemd, iproute2, perl-base and openssh-sftp-server",
    };
}

function findDebianLimit(node: PlannedServer, { database }: Plan): DebianLimit | undefined {
  if (node.role === "storage") return STORAGE_DEBIAN_LIMIT;
  if (node.role === "store") return getStoreDefinition(node.store).debianLimit;
  return node.role === "database" ? getDatabaseEngine(database!).findDebianLimit?.(database!.settings) : undefined;
}

/** The first push replaces the host's network configuration, so the plan must describe all of it. */
function* checkNetwork(facts: HostFacts, node: PlannedServer, plan: Plan): Generator<Finding> {
  const planned = listInstallationAddresses(plan, node);
  const interfaces = facts("interface").filter((name) => name !== "lo");
  const absent = planned.map(({ device }) => device).filter((device) => !interfaces.includes(device));
  const [wanted, found] = [
    planned.map((each) => `${each.device} ${each.address}/${each.prefixLength}`),
    facts("address"),
  ];
  if (absent.length > 0)
    yield {
      cause: `has no interface ${absent.join(" or ")}, only ${formatNameList(interfaces)}`,
      hint: "set the hosts' interface names in `interfaces`",
    };
  else if (wanted.toSorted().join() !== found.toSorted().join())
    yield {
      cause: `has the addresses ${formatNameList(found)}`,
      hint: `give it exactly ${formatNameList(wanted)}, because ha-cluster replaces its network configuration`,
    };
  for (const [name, kind] of facts("stacked").map((each) => each.split(" ")))
    yield {
      cause: `has the ${kind!} device ${name!}, which ha-cluster's network configuration would remove`,
      hint: "use plain interfaces, and leave bonds and VLAN tags to the hypervisor or the switch",
    };
  const [gateway, gateways] = [planned[0]!.gateway!, facts("gateway")];
  if (gateways.length === 0 || gateways.some((each) => each !== gateway))
    yield {
      cause: gateways.length === 0 ? "has no default route" : `has a default route via ${formatNameList(gateways)}`,
      hint: `make ${gateway} its only gateway, or correct the stack file`,
    };
}

/** A host of the compact layout keeps its network configuration, and its load balancer shares one of its interfaces. */
function* checkCompactNetwork(facts: HostFacts, { datacenter }: PlannedServer, plan: Plan): Generator<Finding> {
  const { internal, external, compact, loadBalancers } = plan;
  const networks = facts("address").map((each) => parseNetworkOrThrow(each.split(" ")[1]!));
  const overlap = networks.find((each) => networksOverlap(each, parseNetworkOrThrow(internal.cidr)));
  if (overlap)
    yield { cause: `uses ${formatNetwork(overlap)} itself`, hint: "give `internal.cidr` a range that no host uses" };
  const gateway = parseIp(external.ipv4.gateway)!;
  const hasInterface = compact!.interface
    ? facts("interface").includes(compact!.interface)
    : networks.some((each) => networkContainsIp(each, gateway));
  if (!hasInterface && loadBalancers.some((each) => each.datacenter === datacenter))
    yield {
      cause: `has no interface ${compact!.interface ?? `with an address in the network of ${external.ipv4.gateway}`}`,
      hint: "name the hosts' interface on the external network in `machines.compact.interface`",
    };
}

function* checkUnused(facts: HostFacts): Generator<Finding> {
  const hint = "check that this is the right machine. If you no longer need what is on it, reinstall it";
  const listeners = facts("listener").map((each) => each.replace(/ (.*)/, " ($1)"));
  if (facts("cluster").length > 0) yield { cause: "belongs to a cluster, or did before", hint };
  else if (listeners.length > 0) yield { cause: `is in use: it listens on ${formatNameList(listeners)}`, hint };
  if (facts("data").length > 0) yield { cause: `holds data in ${formatNameList(facts("data"))}`, hint };
}

const TIER_FOLDER = join(import.meta.dirname, "../../../core/tiers/storage");

/** Checks that a storage host can run DRBD and be fenced, and that a data node's disk is empty or the cluster's own. */
export const STORAGE_HOST_CHECKS: NewHostCheck[] = [
  {
    buildScript: ({ role }) =>
      role === "storage" ? readScript(join(TIER_FOLDER, "on-demand/check-kernel.sh")) : undefined,
    judge: (output, { hostname }) => parseProblems("storage", hostname, output),
  },
  {
    buildScript: ({ volume }) =>
      volume?.disk &&
      `set -- ${formatDiskArguments(volume.disk, volume.size)}\n${readScript(join(TIER_FOLDER, "server/check-disk.sh"))}`,
    judge: (output, { hostname }) => parseProblems("storage.disk", hostname, output),
  },
];

function parseProblems(path: string, hostname: string, output: string): Problem[] {
  return [...output.matchAll(/^(.+)\|(.+)$/gm)].map(([, cause, hint]) => ({
    path,
    cause: `${hostname} ${cause!}`,
    hint: hint!,
  }));
}
