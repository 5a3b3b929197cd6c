import { join } from "node:path";
import { endpoint } from "../../core/config/ip";
import { readToRun } from "../../core/scripts/readNodeFiles";
import type { Fleet } from "../../clients/ssh/fleet";
import { until } from "../../clients/poll";
import type { Endpoint, Expected, Host } from "../../program/hosts/expected";
import { type Heard, type HostFacts, parseFacts, parseHeard } from "../../program/hosts/facts";
import { type Packet, packets } from "./packets";

const NODE = join(__dirname, "..", "..", "core", "scripts");
const FACTS = ["balancer/timeouts.sh", "preflight/facts.sh"].map((path) => join(NODE, path));
const VRRP_PROBE = join(NODE, "preflight", "vrrp-probe.pl");
const ASK = join(NODE, "push", "ask.pl");

/** Long enough for three adverts of the slowest keepalived (1 s is the default), and for all packets of ours. */
const LISTEN_SECONDS = 8;

/** Looks at every host, side by side; what can't be reached says why, and keeps nothing from the others. */
export async function look(fleet: Fleet, expected: Expected): Promise<{ looks: Look[]; sent: Packet[] }> {
  const looks = await Promise.all(expected.hosts.map((host) => facts(fleet, host)));
  const reached = looks.filter((each) => each.facts !== undefined);
  // An IPv6 address that only the rollout will bring can neither send nor answer yet.
  const hosts = reached.map(({ host, facts }) => withoutMissingIpv6(host, facts!));
  await Promise.all(
    reached.map(async (each) => {
      each.silent = await silent(fleet, each.host, expected.backends);
    }),
  );
  const sent = packets({ ...expected, hosts });
  const heard = await listen(fleet, hosts, sent);
  for (const each of reached) each.heard = heard.get(each.host.name)!;
  return { looks, sent };
}

function withoutMissingIpv6(host: Host, { addresses }: HostFacts): Host {
  const { ipv4, ipv6 } = host.external;
  const has = (addresses[host.interfaces.external] ?? []).some((each) => each.split("/")[0] === ipv6);
  return { ...host, external: { ipv4, ...(has && ipv6 !== undefined ? { ipv6 } : {}) } };
}

async function facts(fleet: Fleet, host: Host): Promise<Look> {
  const { external, internal } = host.interfaces;
  return { host, silent: [], ...(await factsOf(fleet, host.name, `${external} ${internal}`)) };
}

/** @param interfaces words for the host's shell */
export async function factsOf(
  fleet: Fleet,
  name: string,
  interfaces: string,
): Promise<{ facts: HostFacts } | { unreachable: string }> {
  // The connection first: setting it up is no part of the clock's error.
  const { code, stderr } = await fleet.run(name, "true");
  if (code !== 0) return { unreachable: stderr.trim() || `ssh ended with ${code}` };
  const input = FACTS.map(readToRun).join("set +e\n");
  const asked = Date.now();
  const { stdout } = await fleet.run(name, `sh -s -- ${interfaces}`, { input });
  return { facts: parseFacts(stdout, asked, Date.now()) };
}

async function silent(fleet: Fleet, host: Host, backends: readonly Endpoint[]): Promise<string[]> {
  const places = backends.map(({ address, port }) => `${address}=${port}`).join(" ");
  const script = `t=$(mktemp) && cat >$t; for place in ${places}; do perl $t tcp "\${place%=*}" "\${place#*=}" 2; done; rm -f $t`;
  const { stdout } = await fleet.run(host.name, script, { input: readToRun(ASK), seconds: 30 + 3 * backends.length });
  const answers = stdout.split("\n");
  return backends.filter((_, index) => answers[index] !== "open").map(endpoint);
}

/** All hosts listen while each sends its packets. */
async function listen(fleet: Fleet, hosts: readonly Host[], sent: readonly Packet[]): Promise<Map<string, Heard>> {
  const ready = new Set<Host>();
  const listening = hosts.map(async (host): Promise<[string, Heard]> => {
    const { external, internal } = host.interfaces;
    const { stdout } = await fleet.run(host.name, `perl - listen ${LISTEN_SECONDS} ${external} ${internal}`, {
      input: readToRun(VRRP_PROBE),
      echo: (text) => text.includes("ready") && ready.add(host),
    });
    return [host.name, parseHeard(stdout)];
  });
  try {
    await until(
      "all hosts to listen",
      () => Promise.resolve(ready.size),
      (count) => count === hosts.length,
      { seconds: LISTEN_SECONDS / 2, every: 50 },
    );
    await Promise.all(hosts.map((host) => send(fleet, host, sent)));
  } finally {
    await Promise.allSettled(listening);
  }
  return new Map(await Promise.all(listening));
}

async function send(fleet: Fleet, host: Host, sent: readonly Packet[]): Promise<void> {
  const own = sent.filter(({ from }) => from.name === host.name);
  const lines = own.map(({ word, source, target }) => `perl $t send ${word} ${source} ${target}`).join("\n");
  await fleet.run(host.name, `t=$(mktemp) && cat >$t\n${lines}\nrm -f $t`, { input: readToRun(VRRP_PROBE) });
}

/** All that was seen on one host; absent facts mean that it could not be reached. */
export interface Look {
  host: Host;
  /** Why it could not be looked at. */
  unreachable?: string;
  facts?: HostFacts;
  heard?: Heard;
  /** Backends that did not answer it. */
  silent: string[];
}
