import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test, type TestContext } from "node:test";
import { getDeployedVrrpSettings } from "../../../core/tiers/balancer/diff/adverts.ts";
import { exec, type ExecResult } from "../../../clients/process/exec.ts";
import { Lab } from "../../../dev/harness/lab/lab.ts";
import { until } from "../../../clients/process/poll.ts";
import { ProviderRouter, ROUTER_NAMESPACE, ROUTER_INTERFACE } from "../harness/providerRouter.ts";
import { CLIENT, cluster, lab, stackFile, VIPS } from "../harness/support.ts";
import { changeUnderLoad } from "../harness/underLoad.ts";
import {
  forgeVrrpAdvert,
  forgeIcmpRedirect,
  forgeRouterAdvertisement,
  sendFramesCommand,
  forgeTcpSyn,
} from "../../machines/harness/forged-packets.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { deployMonitorRelease, restoreSampleRelease } from "../../support/monitors/release.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";
import { ServerFiles } from "../../../core/state/ServerFiles.ts";
import { KEEPALIVED_CONFIG_PATH } from "../../../core/hosts/ownConfigFiles.ts";

const ATTACKER = { name: "attacker", ipv4: "203.0.113.236", ipv6: "2001:db8:46:300::1" };
/** Client addresses beyond the gateway, which the forged redirects name. */
const REMOTE_CLIENT = { ipv4: "203.0.113.7", ipv6: "2001:db8:7::7" };
const SECONDS = 15;
/** The number of source addresses in the SYN flood. Each sends eight packets per second. */
const SOURCES = 500;

describe("an attacker with a server on the provider's network, and one behind a router", () => {
  const folder = temporaryFolder();
  const admin = new Lab("admin");
  const provider = new ProviderRouter([]);
  let frames: Buffer[];

  before(async () => {
    await ensureDeployed(stackFile(), folder.path);
    await deployMonitorRelease(cluster);
    await admin.deleteResources(ATTACKER.name);
    const { id } = await lab.queryOpenStack<{ id: string }>("network", "show", "external");
    const fixed = [ATTACKER.ipv4, ATTACKER.ipv6].flatMap((address) => ["--fixed-ip", `ip-address=${address}`]);
    await lab.runAsAdmin("port", "create", "--network", id, ...fixed, ATTACKER.name);
    const made = ["--image", "debian-12", "--flavor", "m1.small", "--port", ATTACKER.name, "--config-drive", "True"];
    await lab.runAsAdmin("server", "create", ...made, "--wait", ATTACKER.name);
    await until(
      "the attacker to have its addresses",
      () =>
        onServer(
          `ip -6 addr replace ${ATTACKER.ipv6}/48 dev eth0 nodad && ip -o addr show dev eth0 && ping -c 1 -W 1 ${CLIENT.ipv4}`,
        ),
      ({ code, stdout }) => code === 0 && stdout.includes(` ${ATTACKER.ipv4}/`),
      { seconds: 60 },
    );
    const script = readFileSync(join(import.meta.dirname, "attacker.py"), "utf8");
    assert.equal((await admin.sshWithInput(ATTACKER.name, "cat >/root/attacker.py", script)).code, 0);
    await provider.create();
    frames = await buildForgedFrames();
  });
  after(async () => {
    await provider.remove();
    await admin.deleteResources(ATTACKER.name);
    await restoreSampleRelease(cluster);
    folder.remove();
  });

  const onServer = (script: string): Promise<ExecResult> => admin.ssh(ATTACKER.name, script);

  const behindRouter = (all: readonly Buffer[]): Promise<ExecResult> =>
    exec("ip", ["netns", "exec", ROUTER_NAMESPACE, ...sendFramesCommand(all, SECONDS, ROUTER_INTERFACE)], {
      timeout: 120_000,
    });

  /** Builds VRRP adverts that appear to come from peer load balancers, ICMP redirects and a router advertisement. */
  async function buildForgedFrames(): Promise<Buffer[]> {
    const balancers = await Promise.all(
      cluster.loadBalancers.map(async (name) => {
        const [mac, ...lines] = (
          await lab.sshOrThrow(name, "cat /sys/class/net/eth0/address /etc/keepalived/keepalived.conf")
        ).split("\n");
        const text = lines.join("\n");
        const sources = [...text.matchAll(/vrrp_instance (EXTERN6?) [^]*?unicast_src_ip (\S+)/g)];
        return {
          mac: mac!,
          adverts: getDeployedVrrpSettings(new ServerFiles([{ path: KEEPALIVED_CONFIG_PATH, text }])),
          sources: new Map(sources.map(([, each, ip]) => [each!, ip!])),
        };
      }),
    );
    const adverts = balancers.flatMap(({ mac, adverts: said, sources }, index) =>
      [...sources].map(([name, destination]) => {
        const source = balancers[(index + 1) % balancers.length]!.sources.get(name)!;
        return forgeVrrpAdvert(said[name]!, { to: mac, hops: 254, source, destination });
      }),
    );
    const router = { to: "33:33:00:00:00:01", hops: 255, source: "fe80::bad", destination: "ff02::1" };
    const redirects = balancers.flatMap(({ mac: to, sources }) => [
      forgeIcmpRedirect(REMOTE_CLIENT.ipv4, ATTACKER.ipv4, {
        to,
        hops: 255,
        source: "203.0.113.193",
        destination: sources.get("EXTERN")!,
      }),
      forgeIcmpRedirect(REMOTE_CLIENT.ipv6, "fe80::bad:2", { ...router, to, destination: sources.get("EXTERN6")! }),
    ]);
    return [...adverts, ...redirects, forgeRouterAdvertisement(router)];
  }

  async function assertUnaffected(t: TestContext, name: string, attack: () => Promise<ExecResult>): Promise<void> {
    const { vrrpHistory } = await changeUnderLoad(t, { name }, async () => {
      const { code, stdout, stderr } = await attack();
      assert.equal(code, 0, stderr);
      return stdout;
    });
    assert.equal(vrrpHistory.handovers, 0);
  }

  test("forged VRRP adverts, router advertisements and redirects change no VIP or route", async (t) => {
    const command = sendFramesCommand(frames, SECONDS, "eth0").map((word) => `'${word}'`);
    await assertUnaffected(t, "forged adverts, routers and redirects, from a server", () =>
      onServer(command.join(" ")),
    );
    await assertUnaffected(t, "forged adverts, routers and redirects, from behind a router", () =>
      behindRouter(frames),
    );
    for (const name of cluster.loadBalancers) {
      const routes = await lab.sshOrThrow(
        name,
        `ip route get ${REMOTE_CLIENT.ipv4} && ip route get ${REMOTE_CLIENT.ipv6}`,
      );
      assert.deepEqual(routes.match(/via \S+/g), ["via 203.0.113.193", "via 2001:db8:46::1"]);
    }
  });

  test("a SYN flood from forged addresses causes no failed request", async (t) => {
    const master = await cluster.waitForVrrpMaster(cluster.listVipAddresses(["ipv4", "ipv6"]));
    const to = (await lab.sshOrThrow(master, "cat /sys/class/net/eth0/address")).trim();
    const begun = Array.from({ length: SOURCES }, (_, index) => {
      const source = `2001:db8:bad::${index.toString(16)}`;
      return forgeTcpSyn(80, { to, hops: 60, source, destination: VIPS.www.ipv6 });
    });
    await assertUnaffected(t, `${SOURCES * 8} SYNs a second from forged addresses`, () => behindRouter(begun));
  });

  test("idle connections block no other client", async (t) => {
    const command = `ulimit -n 9000; python3 /root/attacker.py hold ${VIPS.www.ipv4} 443 3000 ${SECONDS}`;
    await assertUnaffected(t, "3,000 silent connections", () => onServer(command));
  });

  test("only the service ports and SSH are open", async () => {
    const own = await Promise.all(
      cluster.loadBalancers.map((name) => lab.sshOrThrow(name, "ip -o addr show dev eth0 scope global")),
    );
    const vips = Object.values(VIPS).flatMap(({ ipv4, ipv6 }) => [ipv4, ipv6]);
    const addresses = [...own.join("\n").matchAll(/inet6? ([^ /]+)\//g)]
      .map(([, address]) => address!)
      .filter((address) => !vips.includes(address));
    assert.equal(addresses.length, 6);
    const { stdout } = await onServer(
      `ulimit -n 9000; python3 /root/attacker.py scan ${[...vips, ...addresses].join(" ")}`,
    );
    const expected = [
      ...vips.flatMap((address) => [22, 80, 443].map((port) => `${address} ${port}`)),
      ...addresses.map((address) => `${address} 22`),
    ];
    assert.deepEqual(stdout.trim().split("\n").sort(), expected.sort());
  });
});
