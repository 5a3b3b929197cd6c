import { join } from "node:path";
import { until } from "../../clients/process/poll.ts";
import type { SshClient } from "../../clients/ssh/sshClient.ts";
import { formatEndpoint } from "../../core/config/ip.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { readScript } from "../../core/push/readNodeFiles.ts";
import type { Endpoint, ExpectedLoadBalancer, HostRequirements } from "../../program/hosts/expected.ts";
import { type VrrpCapture, type HostFacts, parseHostFacts, parseVrrpCapture } from "../../program/hosts/facts.ts";
import type { HostFinding } from "../../program/hosts/findings.ts";
import { checkTakeover, type TakeoverHost } from "../../program/hosts/takeover/checkTakeover.ts";
import { readHostConfig } from "../../program/hosts/takeover/hostConfig.ts";

const CORE = join(import.meta.dirname, "../../core");
const HOST_INSPECTION_SCRIPT_PATHS = ["tiers/balancer/server/timeouts.sh", "hosts/on-demand/facts.sh"].map((path) =>
  join(CORE, path),
);
const VRRP_PROBE_SCRIPT_PATH = join(CORE, "hosts/on-demand/vrrp-probe.pl");
const SOCKET_CLIENT_SCRIPT = join(CORE, "push/server/ask.pl");

/**
 * How long each host captures VRRP packets: enough for all test packets and for three advertisements of a keepalived
 * that is slower than the default of one per second.
 */
const VRRP_CAPTURE_SECONDS = 8;

/**
 * Inspects all load balancer hosts in parallel and tests VRRP between them. An unreachable host is recorded and
 * skipped.
 */
export async function inspectHosts(
  fleet: SshClient,
  expected: HostRequirements,
): Promise<{ inspections: HostInspection[]; sent: VrrpTestPacket[] }> {
  const inspections = await Promise.all(expected.hosts.map((host) => inspectHost(fleet, host)));
  const reached = inspections.filter((each) => each.facts !== undefined);
  // An IPv6 address that the deployment has yet to add cannot be tested.
  const hosts = reached.map(({ host, facts }) => omitUnassignedIpv6Address(host, facts!));
  await Promise.all(
    reached.map(async (each) => {
      each.unreachableBackends = await findUnreachableBackends(fleet, each.host, expected.backends);
    }),
  );
  const sent = planTestPackets({ ...expected, hosts });
  const captures = await captureVrrpPackets(fleet, hosts, sent);
  for (const each of reached) each.vrrpCapture = captures.get(each.host.name)!;
  return { inspections, sent };
}

function omitUnassignedIpv6Address(host: ExpectedLoadBalancer, { addresses }: HostFacts): ExpectedLoadBalancer {
  const { ipv4, ipv6 } = host.external;
  const hasIpv6 = (addresses[host.interfaces.external] ?? []).some((each) => each.split("/")[0] === ipv6);
  return { ...host, external: { ipv4, ...(hasIpv6 && ipv6 !== undefined ? { ipv6 } : {}) } };
}

async function inspectHost(fleet: SshClient, host: ExpectedLoadBalancer): Promise<HostInspection> {
  const { external, internal } = host.interfaces;
  return { host, unreachableBackends: [], ...(await readHostFacts(fleet, host.name, `${external} ${internal}`)) };
}

/**
 * Reads a host's addresses, listening ports, clock and other settings by running facts.sh over SSH.
 *
 * @param interfaces the interface names, as shell text that is expanded on the host
 */
export async function readHostFacts(
  fleet: SshClient,
  name: string,
  interfaces: string,
): Promise<{ facts: HostFacts } | { unreachable: string }> {
  // Open the connection first, so that its setup time does not widen the error of the clock measurement.
  const { code, stderr } = await fleet.run(name, "true");
  if (code !== 0) return { unreachable: stderr.trim() || `ssh exited with code ${code}` };
  const input = HOST_INSPECTION_SCRIPT_PATHS.map(readScript).join("set +e\n");
  const startedAt = Date.now();
  const { stdout } = await fleet.run(name, `sh -s -- ${interfaces}`, { input });
  return { facts: parseHostFacts(stdout, startedAt, Date.now()) };
}

async function findUnreachableBackends(
  fleet: SshClient,
  host: ExpectedLoadBalancer,
  backends: readonly Endpoint[],
): Promise<string[]> {
  const targets = backends.map(({ address, port }) => `${address}=${port}`).join(" ");
  const script = `t=$(mktemp) && cat >$t; for place in ${targets}; do perl $t tcp "\${place%=*}" "\${place#*=}" 2; done; rm -f $t`;
  const { stdout } = await fleet.run(host.name, script, {
    input: readScript(SOCKET_CLIENT_SCRIPT),
    seconds: 30 + 3 * backends.length,
  });
  const answers = stdout.split("\n");
  return backends.filter((_, index) => answers[index] !== "open").map(formatEndpoint);
}

/** Starts a packet capture on every host, then sends the VRRP test packets. Returns the captures by host name. */
async function captureVrrpPackets(
  fleet: SshClient,
  hosts: readonly ExpectedLoadBalancer[],
  sent: readonly VrrpTestPacket[],
): Promise<Map<string, VrrpCapture>> {
  const ready = new Set<ExpectedLoadBalancer>();
  const listening = hosts.map(async (host): Promise<[string, VrrpCapture]> => {
    const { external, internal } = host.interfaces;
    const { stdout } = await fleet.run(host.name, `perl - listen ${VRRP_CAPTURE_SECONDS} ${external} ${internal}`, {
      input: readScript(VRRP_PROBE_SCRIPT_PATH),
      echo: (text) => text.includes("ready") && ready.add(host),
    });
    return [host.name, parseVrrpCapture(stdout)];
  });
  try {
    await until(
      "all hosts to start capturing VRRP packets",
      () => Promise.resolve(ready.size),
      (count) => count === hosts.length,
      { seconds: VRRP_CAPTURE_SECONDS / 2, intervalMs: 50 },
    );
    await Promise.all(hosts.map((host) => sendTestPackets(fleet, host, sent)));
  } finally {
    await Promise.allSettled(listening);
  }
  return new Map(await Promise.all(listening));
}

async function sendTestPackets(
  fleet: SshClient,
  host: ExpectedLoadBalancer,
  sent: readonly VrrpTestPacket[],
): Promise<void> {
  const outgoing = sent.filter(({ from }) => from.name === host.name);
  const lines = outgoing.map(({ tag, source, target }) => `perl $t send ${tag} ${source} ${target}`).join("\n");
  await fleet.run(host.name, `t=$(mktemp) && cat >$t\n${lines}\nrm -f $t`, {
    input: readScript(VRRP_PROBE_SCRIPT_PATH),
  });
}

/** The inspection result of one load balancer host. `facts` is undefined if the host was unreachable. */
export interface HostInspection {
  host: ExpectedLoadBalancer;
  /** Why the host could not be inspected. */
  unreachable?: string;
  facts?: HostFacts;
  vrrpCapture?: VrrpCapture;
  /** The backends that the host could not connect to. */
  unreachableBackends: string[];
}

/** Reports the HAProxy and keepalived rules on existing load balancers that the first deployment would drop. */
export async function inspectTakeover(
  fleet: SshClient,
  plan: Plan,
  names: readonly string[],
  ownSecrets?: Record<string, string>,
): Promise<HostFinding[]> {
  const findings: HostFinding[] = [];
  const readable: TakeoverHost[] = [];
  for (const name of names) {
    const config = await readHostConfig(fleet, name);
    if (!("error" in config)) readable.push({ name, config });
    else
      findings.push({
        level: "problem",
        host: name,
        what: `has an HAProxy or keepalived configuration that cannot be read: ${config.error}`,
        hint: "Fix this error on the host, and run preflight again.",
      });
  }
  const loss = checkTakeover(plan, readable, ownSecrets);
  if (loss) findings.push({ level: "problem", host: loss.hosts.join(", "), what: loss.message, hint: loss.fix });
  return findings;
}

/** A raw VRRP packet that is sent to test whether it arrives. */
export interface VrrpTestPacket {
  /** A unique tag that identifies the packet in the capture. */
  tag: string;
  from: ExpectedLoadBalancer;
  to: ExpectedLoadBalancer;
  source: string;
  target: string;
  /** The network and IP family that the test packet travels over, as shown in messages. */
  path: "external IPv4" | "external IPv6" | "internal";
  /** Whether the packet's source address is a VIP, to test that the hypervisor's anti-spoofing filter allows it. */
  vip: boolean;
}

/**
 * Plans one VRRP test packet for every ordered pair of hosts, network path and source: the host's own address and each
 * VIP.
 */
export function planTestPackets({ hosts, vips, usesOwnConfig }: HostRequirements): VrrpTestPacket[] {
  // The operator's own VRRP instances already work, and ha-cluster adds none.
  if (usesOwnConfig) return [];
  const sent: Omit<VrrpTestPacket, "tag">[] = [];
  for (const from of hosts) {
    for (const to of hosts.filter((host) => host !== from)) {
      const addPath = (
        name: VrrpTestPacket["path"],
        hostAddress: string | undefined,
        target: string | undefined,
        vipAddresses: string[],
      ): void => {
        if (hostAddress === undefined || target === undefined) return;
        sent.push({ from, to, source: hostAddress, target, path: name, vip: false });
        for (const source of vipAddresses) sent.push({ from, to, source, target, path: name, vip: true });
      };
      addPath("external IPv4", from.external.ipv4, to.external.ipv4, vips.ipv4);
      addPath("external IPv6", from.external.ipv6, to.external.ipv6, vips.ipv6);
      addPath("internal", from.internal, to.internal, [vips.internal]);
    }
  }
  return sent.map((packet, index) => ({ tag: `p${index}`, ...packet }));
}
