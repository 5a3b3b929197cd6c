import assert from "node:assert/strict";
import { holdsVip, SHOW_ADDRESSES_COMMAND } from "../../../clients/ssh/balancers/vipHolders.ts";
import { type ConnectionRelay, deriveRelayEndpoint } from "../../../core/tiers/balancer/plan/relay.ts";
import { file } from "../../../core/base/file.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { BOOT_ROLLBACK_UNIT } from "../../../core/tiers/balancer/render/recoverService.ts";
import { renderConnectionRelayFiles } from "../../../core/tiers/balancer/render/relay.ts";
import { replaceOrThrow, renderFixture } from "./bundles.ts";
import type { Machine } from "./machine.ts";
import { until } from "../../../clients/process/poll.ts";
import { type ShellResult, runSyncOrThrow, run } from "./shell.ts";
import { Site } from "./site.ts";

/** Has exactly 8 characters, the maximum for a keepalived password. */
const PASSWORD = "s3cr3tPW";
export const VIPS = ["203.0.113.48", "2001:db8:40::80", "198.51.100.200"];

/** The configuration bundle of each load balancer. */
export const BALANCER_BUNDLES = {
  lb1: withRelay("193", "194", {
    ...{ NAME: "lb1", PRIORITY: "128", HOST: "33", PEER: "34", INTERNAL: "193", INTERNAL_PEER: "194" },
  }),
  lb2: withRelay("194", "193", {
    ...{ NAME: "lb2", PRIORITY: "114", HOST: "34", PEER: "33", INTERNAL: "194", INTERNAL_PEER: "193" },
  }),
};

/** Adds the rendered relay files to the fixture, which supplies all other files and HAProxy's listeners. */
function withRelay(self: string, peer: string, values: Record<string, string>): string {
  const text = renderFixture("load-balancer.files", values);
  const listeners = /\/etc\/ha-cluster\/listeners .*\n((?!==>)(.*\n)+?)==>/.exec(text)![1]!;
  const binds = listeners
    .trimEnd()
    .split("\n")
    .map((line) => ({ address: line.split(" ")[0]!, port: Number(line.split(" ")[1]) }));
  const relay: ConnectionRelay = {
    self: deriveRelayEndpoint(`198.51.100.${self}`),
    peers: [deriveRelayEndpoint(`198.51.100.${peer}`)],
    externalInterface: "eth0",
    internalInterface: "eth1",
    services: {
      ipv4: binds.filter(({ address }) => !address.includes(":")),
      ipv6: binds.filter(({ address }) => address.includes(":")),
    },
  };
  return replaceOrThrow(
    text,
    "==> end\n",
    bundleFiles([
      ...renderConnectionRelayFiles(relay),
      file("/etc/systemd/system/ha-cluster-recover.service", BOOT_ROLLBACK_UNIT),
    ]),
  );
}

export function balancerSecretsBundle(pem: string): string {
  return renderFixture("load-balancer.secrets", { CERTIFICATE: pem, PASSWORD });
}

/** A network namespace on the external network that simulates an internet client. */
export class ExternalClient {
  private readonly namespace: string;

  private constructor(namespace: string) {
    this.namespace = namespace;
  }

  static create(site: Site): ExternalClient {
    const namespace = site.addNamespace("client", ["external"]);
    runSyncOrThrow("ip", "-n", namespace, "address", "add", "203.0.113.58/27", "dev", "eth0");
    runSyncOrThrow("ip", "-n", namespace, "address", "add", "2001:db8:40::90/48", "dev", "eth0", "nodad");
    return new ExternalClient(namespace);
  }

  /** Wraps a command so that it runs in the client's namespace. */
  wrapCommand(...command: string[]): [file: string, args: string[]] {
    return ["ip", ["netns", "exec", this.namespace, ...command]];
  }

  /** Returns the response body, or the part of it that arrived within `seconds`. */
  async get(url: string, seconds = 2): Promise<string> {
    const [file, args] = this.wrapCommand("curl", "-gsk", "--max-time", `${seconds}`, url);
    return (await run([file, ...args])).stdout;
  }
}

/** Generates a self-signed certificate on the machine, and returns it followed by its key. */
export async function generateCertificate(machine: Machine, name: string): Promise<string> {
  const curve = "-newkey ec -pkeyopt ec_paramgen_curve:P-256";
  return machine.output(
    `openssl req -x509 -nodes -days 2 ${curve} -subj /CN=${name} -keyout /tmp/${name}.key -out /tmp/${name}.crt 2>/tmp/words ` +
      `&& cat /tmp/${name}.crt /tmp/${name}.key`,
  );
}

/** Returns the VIPs that the machine holds. */
export async function listHeldVips(machine: Machine, of: readonly string[] = VIPS): Promise<string[]> {
  const addresses = (await machine.output(SHOW_ADDRESSES_COMMAND)).split("\n");
  return of.filter((vip) => holdsVip(addresses, vip));
}

export async function untilMaster(machine: Machine, all: readonly string[] = VIPS): Promise<void> {
  await until(
    `${machine.name} has all VIPs`,
    () => listHeldVips(machine, all),
    (held) => held.length === all.length,
    { seconds: 60 },
  ).catch(async (error: unknown) => {
    throw new Error(`${String(error)}\n${await readKeepalivedLog(machine)}`);
  });
}

/**
 * Waits until one of the candidates holds all VIPs and the others hold none, and returns it. Any healthy backup can
 * win: their timers are only 16 ms apart. The loser of a tie has the VIPs for a moment, so two polls must agree.
 */
export async function untilElected(candidates: readonly Machine[], all: readonly string[] = VIPS): Promise<Machine> {
  const polls: string[][] = [];
  const poll = async (): Promise<string[][]> => {
    const held = await Promise.all(candidates.map((each) => listHeldVips(each, all)));
    polls.push(held.flatMap((vips, index) => vips.map(() => candidates[index]!.name)));
    return polls.slice(-2);
  };
  const hasOneHolder = (seen: string[][]): boolean =>
    seen.flat().length === 2 * all.length && new Set(seen.flat()).size === 1;
  const [holders] = await until("one backup to take over all VIPs", poll, hasOneHolder, { seconds: 60 });
  return candidates.find(({ name }) => name === holders![0])!;
}

export async function countMasterTransitions(machine: Machine): Promise<number> {
  return Number(await machine.output("journalctl -q -b -o cat -u keepalived | grep -c 'Entering MASTER STATE' || :"));
}

const readKeepalivedLog = (machine: Machine): Promise<string> =>
  machine.output("journalctl -q -o short-precise -n 40 -u keepalived");

/**
 * Ensures that `first` holds the VIPs after the initial pushes. It may have lost them while the others started, for
 * example if a check failed on a busy host. There is no automatic failback, so this logs the cause and moves them back.
 */
export async function ensureInitialMaster(
  first: Machine,
  others: readonly Machine[],
  all: readonly string[] = VIPS,
): Promise<void> {
  const held = await Promise.all(others.map((each) => listHeldVips(each, all)));
  if (held.flat().length === 0) return untilMaster(first, all);
  console.log(`${first.name} lost the VIPs while the other load balancers started:\n${await readKeepalivedLog(first)}`);
  for (const each of others) await each.output("touch /run/ha-cluster/maintenance");
  await untilMaster(first, all);
  const readPriority = () =>
    first.output("journalctl -q -o cat -u keepalived | grep -F 'effective priority' | tail -n 1");
  await until(
    `${first.name} to become the sticky master`,
    readPriority,
    (line) => Number(line.split(" ").at(-1)) > 128,
  );
  for (const each of others) await each.output("rm /run/ha-cluster/maintenance");
  for (const each of others) await untilDrained(each);
}

/** Waits until the drain has ended, which requires all connections to close, and asserts that its marker is gone. */
export async function untilDrained(machine: Machine): Promise<void> {
  await until(
    `the drain of ${machine.name} is over`,
    () => machine.run("systemctl is-active ha-cluster-drain"),
    ({ code }) => code !== 0,
  );
  assert.equal(await machine.output("ls /run/ha-cluster/draining 2>/dev/null || :"), "");
}

/** Two deployed load balancers. lb1 holds the VIPs. */
export interface BalancerPair {
  lb1: Machine;
  lb2: Machine;
  /** Certificate and key that both serve. */
  pem: string;
}

/** @param change edits each load balancer's fixture bundle before the push */
export async function bootPair(site: Site, change = (text: string): string => text): Promise<BalancerPair> {
  const [lb1, lb2] = await Promise.all([
    site.boot("lb1", ["external", "internal"]),
    site.boot("lb2", ["external", "internal"]),
  ]);
  const pem = await generateCertificate(lb1, "www");
  for (const machine of [lb1, lb2]) {
    assertDone(await machine.push("load-balancer", "secrets", balancerSecretsBundle(pem)));
    assertDone(
      await machine.push(
        "load-balancer",
        "files",
        change(machine === lb1 ? BALANCER_BUNDLES.lb1 : BALANCER_BUNDLES.lb2),
      ),
    );
  }
  await ensureInitialMaster(lb1, [lb2]);
  return { lb1, lb2, pem };
}

/** All files that a push may touch with their modes, owners, times and inodes, and the daemons' pids. */
export function snapshotBalancer(machine: Machine): Promise<string> {
  return machine.output(
    "cd /etc && find haproxy keepalived ha-cluster network nftables.conf systemd/system sysctl.d -type f | sort | " +
      "xargs stat -c '%n %a %U %Y %i' && systemctl show -p MainPID haproxy keepalived && " +
      "pgrep -P $(systemctl show -p MainPID --value haproxy) && ls /var/lib/ha-cluster/owned",
  );
}

export function assertDone(result: ShellResult): void {
  assert.equal(result.code, 0, result.text);
  assert.doesNotMatch(result.text, new RegExp(PASSWORD));
}

export function assertRefused(result: ShellResult, pattern: RegExp): void {
  assert.notEqual(result.code, 0, result.text);
  assert.match(result.stderr, pattern);
  assert.doesNotMatch(result.text, new RegExp(PASSWORD));
}
