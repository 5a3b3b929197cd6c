import {
  afterIn,
  begunIn,
  broughtIn,
  bundlesIn,
  COMMAND,
  cutIn,
  foundedGroups,
  input,
  isFounded,
  machinesIn,
  nameOf,
  saidIn,
  signedIn,
  versionsIn,
} from "./commands";
import { besideScripts, unabridged } from "../render/bundle";
import type { Known } from "../tiers/app/release";
import { type RolloutRecord, mapTexts, rolloutOf } from "./rollout";
import { defined, serverOf, text } from "./parseServer";
import { wayOf } from "./sshRoutes";
import { type Deployed, OTHER_PUSHES, type Pending, type Resource, vipPort } from "./deployed";

/** Parses the resources of a Pulumi state. Secrets may stay encrypted, because none is read. */
export function deployed(resources: readonly Resource[], pending: readonly Pending[] = []): Deployed {
  const byType = new Map<string, Map<string, Resource>>();
  for (const each of resources) {
    if (each.delete === true) continue;
    const named = byType.get(each.type) ?? new Map<string, Resource>();
    byType.set(each.type, named.set(nameOf(each), each));
  }
  const ofType = (type: string): ReadonlyMap<string, Resource> => byType.get(type) ?? new Map<string, Resource>();
  const commands = ofType(COMMAND);
  const ports = ofType("openstack:networking/port:Port");
  const servers = [...ofType("openstack:compute/instance:Instance").values()].flatMap(
    (instance) => serverOf(instance, ports, commands) ?? [],
  );
  const internal = ofType("openstack:networking/subnet:Subnet").get("internal-ipv4");
  const externalPorts = [...ports.values()].filter((each) => nameOf(each).endsWith("-external"));
  const [external] = externalPorts;
  const [root] = ofType("pulumi:pulumi:Stack").values();
  const [cluster] = ofType("ha-cluster:index:Cluster").values();
  const texts = besideScripts(input(cluster, "texts"));
  const expand = (bundle: string): string => unabridged(bundle, texts);
  const [bundles, after] = [bundlesIn(commands, "config", expand), afterIn(commands, "config")];
  const betweens = Object.fromEntries(
    servers.flatMap(({ id, between }) => (between === undefined ? [] : [[id, between]])),
  );
  const [protection] = ofType("ha-cluster:index:Protection").values();
  const record = cluster?.outputs?.["rollout"] as RolloutRecord | undefined;
  const keySource = cluster?.outputs?.["publicKey"]
    ? cluster
    : ofType("openstack:compute/keypair:Keypair").get("keypair");
  const logins = Object.values((root?.outputs?.["ssh"] ?? {}) as Record<string, string>);
  const relaxedChecks = [...commands.keys()].flatMap((name) => /^(.+)-relaxed-checks$/.exec(name)?.[1] ?? []);
  const found: Deployed = {
    servers: servers.sort((a, b) => (a.id < b.id ? -1 : 1)),
    traces: [...new Set([...ports.keys()].map((name) => name.replace(/-(external|internal)$/, "")))].filter(
      (id) => !id.startsWith(vipPort("")) && !servers.some((each) => each.id === id),
    ),
    pairs: Math.max(
      0,
      ...externalPorts.map(({ outputs }) => (outputs?.["allowedAddressPairs"] as unknown[] | undefined)?.length ?? 0),
    ),
    reserved: [...ports.keys()].filter((name) => name.startsWith(vipPort(""))),
    ...defined({
      customer: withoutSuffix(ofType("openstack:networking/network:Network").get("internal"), "-internal"),
      clusterName: withoutSuffix(
        ofType("openstack:compute/serverGroup:ServerGroup").get("group-database"),
        "-database",
      ),
      internalCidr: internal && text(internal, "cidr"),
      sshUser: /(\S+)@\S+$/.exec(logins[0] ?? "")?.[1],
      externalNetwork: external && text(external, "networkId"),
      pause: saidIn(commands, "ports-pause"),
      publicKey: keySource && text(keySource, "publicKey"),
    }),
    serverGroups: Object.fromEntries(
      [...ofType("openstack:compute/serverGroup:ServerGroup")].map(([name, { id }]) => [
        name.replace(/^group-/, ""),
        id,
      ]),
    ),
    passwords: defined({
      "database-passwords": saidIn(commands, "database-passwords"),
      "database-password": saidIn(commands, "database-password"),
    }),
    founded: isFounded(commands),
    foundedGroups: foundedGroups(commands),
    bundles,
    signed: signedIn(commands),
    betweens: bundlesIn(commands, "between", expand),
    ...(relaxedChecks.length > 0 && { relaxedChecks }),
    begun: begunIn(pending, resources),
    versions: versionsIn(commands),
    releases: (cluster?.inputs?.["releases"] ?? {}) as Known,
    brought: broughtIn(commands),
    broughtTo: machinesIn(commands, "release"),
    after,
    othersAfter: Object.fromEntries(
      OTHER_PUSHES.map((what) => [what, afterIn(commands, what)]),
    ) as Deployed["othersAfter"],
    rollout: rolloutOf(
      record && mapTexts(record, expand),
      protection?.outputs?.["rollout"] as number | undefined,
      cutIn(pending, commands),
      { bundles, betweens, after },
    ),
  };
  return {
    ...found,
    servers: found.servers.map((each) => ({ ...each, ...defined({ way: wayOf(each, found) }) })),
  };
}

function withoutSuffix(resource: Resource | undefined, suffix: string): string | undefined {
  const name = resource && text(resource, "name");
  return name?.endsWith(suffix) ? name.slice(0, -suffix.length) : undefined;
}
