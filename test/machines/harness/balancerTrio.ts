import assert from "node:assert/strict";
import { until } from "../../../clients/process/poll.ts";
import { FAULT_DIRECTORY, type FaultScripts } from "../../../commands/drill/faults/unit.ts";
import { SlowAppServer } from "./app.ts";
import { assertDone, balancerSecretsBundle, generateCertificate, listHeldVips, untilMaster } from "./load-balancers.ts";
import type { Machine } from "./machine.ts";
import { EXTERNAL, RENDERED_APP_ADDRESS, RENDERED_VIPS, renderBalancerBundles } from "./rendered.ts";
import { run, runSyncOrThrow } from "./shell.ts";
import type { Site } from "./site.ts";

/** The client's addresses are outside the load balancers' networks, so its traffic needs the gateway. */
const REQUESTS = [
  { from: "192.0.2.10", url: "http://203.0.113.48/" },
  { from: "2001:db8:99::10", url: "http://[2001:db8:40:67bb::1]/" },
];

/** The default stack's database has no servers here, which is a fault that all load balancers share. */
const READ_CHECKS = "grep -vx backend:database=bad /run/ha-cluster/checks";

/** Three load balancers with the rendered files, an application server, and a gateway with a client behind it. */
export class BalancerTrio {
  readonly balancers: Machine[];
  readonly secrets: string;
  private readonly gateway: string;
  private readonly app: SlowAppServer;

  private constructor(balancers: Machine[], secrets: string, gateway: string, app: SlowAppServer) {
    this.balancers = balancers;
    this.secrets = secrets;
    this.gateway = gateway;
    this.app = app;
  }

  static async boot(site: Site, bundles = renderBalancerBundles()): Promise<BalancerTrio> {
    const gateway = site.addNamespace("gateway", ["external"]);
    const add = (...words: string[]): string => runSyncOrThrow("ip", "-n", gateway, "address", "add", ...words);
    add(`${EXTERNAL.ipv4.gateway}/27`, "dev", "eth0");
    add(`${EXTERNAL.ipv6.gateway}/48`, "dev", "eth0", "nodad");
    for (const { from } of REQUESTS) add(from, "dev", "lo");
    const app = await SlowAppServer.start(site, RENDERED_APP_ADDRESS);
    const balancers = await Promise.all(["lb1", "lb2", "lb3"].map((name) => site.boot(name, ["external", "internal"])));
    const secrets = balancerSecretsBundle(await generateCertificate(balancers[0]!, "www"));
    const trio = new BalancerTrio(balancers, secrets, gateway, app);
    trio.setGatewayForwarding(false);
    const deploy = async (index: number): Promise<void> => {
      assertDone(await balancers[index]!.push("load-balancer", "secrets", secrets));
      assertDone(await balancers[index]!.push("load-balancer", "files", bundles[index]!));
    };
    await Promise.all([0, 1, 2].map(deploy));
    return trio;
  }

  stop(): void {
    this.app.stop();
  }

  runOnGateway(...command: string[]): string {
    return runSyncOrThrow("ip", "netns", "exec", this.gateway, ...command);
  }

  setGatewayForwarding(isOn: boolean): void {
    this.runOnGateway("sysctl", "-qw", `net.ipv4.ip_forward=${Number(isOn)}`);
  }

  /** Sends one request over each IP family, and returns whether both were served. */
  async isServing(): Promise<boolean> {
    const curl = ["ip", "netns", "exec", this.gateway, "curl", "-gs", "--max-time", "3", "--interface"];
    const results = await Promise.all(REQUESTS.map(({ from, url }) => run([...curl, from, url])));
    return results.every(({ stdout }) => stdout.includes("served"));
  }

  async listHolders(among = this.balancers): Promise<Machine[]> {
    const held = await Promise.all(among.map((each) => listHeldVips(each, RENDERED_VIPS)));
    return among.filter((_, index) => held[index]!.length > 0);
  }

  /** Waits until one load balancer is active and the checks of a standby are all good. Returns the active one. */
  async untilSettled(): Promise<Machine> {
    let active: Machine | undefined;
    const listDoubts = async (): Promise<string[]> => {
      const holders = await this.listHolders();
      active = holders[0];
      if (holders.length !== 1) return [`${holders.length} VIP holders`];
      const standbys = this.balancers.filter((each) => each !== active);
      const checks = await Promise.all(standbys.map((each) => each.run(READ_CHECKS)));
      const doubts = checks.map(({ stdout, stderr }) => stdout.match(/.*=(bad|unsure|STOP)/g)?.join() ?? stderr);
      return doubts.includes("") ? [] : doubts;
    };
    await until("the load balancers to settle", listDoubts, ({ length }) => length === 0, {
      seconds: 120,
      intervalMs: 1000,
    });
    await untilMaster(active!, RENDERED_VIPS);
    return active!;
  }

  /** Waits until `faulty` has lost the VIPs to one other load balancer, which serves both IP families. */
  async untilServedWithout(faulty: Machine): Promise<void> {
    await until(
      `another load balancer than ${faulty.name} to hold the VIPs`,
      async () => (await this.listHolders()).map(({ name }) => name),
      (names) => names.length === 1 && names[0] !== faulty.name,
      { seconds: 90, intervalMs: 500 },
    );
    await this.untilServing();
  }

  async untilServing(): Promise<void> {
    await until("both IP families to be served", () => this.isServing(), Boolean, { seconds: 30 });
  }

  /**
   * Returns when each takeover so far happened, in milliseconds since the epoch. Two backups that tie in one election
   * count once. Another election takes at least three advert intervals (0.9 s).
   */
  async listTakeovers(): Promise<number[]> {
    const script = "journalctl -q -o short-unix -u keepalived | grep -F '(EXTERN) Entering MASTER' || :";
    const lines = (await Promise.all(this.balancers.map((each) => each.output(script)))).join("\n").split("\n");
    return lines
      .filter(Boolean)
      .map((line) => parseFloat(line) * 1000)
      .sort((a, b) => a - b)
      .filter((time, index, times) => index === 0 || time - times[index - 1]! >= 500);
  }

  async assertTakeoversDuring(count: number, action: () => Promise<unknown>): Promise<void> {
    const before = (await this.listTakeovers()).length;
    await action();
    assert.equal((await this.listTakeovers()).length - before, count, "the number of takeovers");
  }
}

/** Runs `action` while a drill's fault is active on the machines. It receives the time at which the fault began. */
export async function withFault(
  machines: readonly Machine[],
  { injectScript, revertScript }: FaultScripts,
  action: (startedAt: number) => Promise<unknown>,
): Promise<void> {
  try {
    const script = `set -eu; mkdir -p ${FAULT_DIRECTORY}\n${injectScript}\ndate +%s%3N`;
    const times = await Promise.all(machines.map((each) => each.output(script)));
    await action(Math.min(...times.map(Number)));
  } finally {
    await Promise.all(machines.map((each) => each.run(revertScript)));
  }
}

/** Waits until the checker reports that the check has failed. */
export async function untilCheckFails(machine: Machine, name: string): Promise<void> {
  await until(
    `the check ${name} to fail on ${machine.name}`,
    () => machine.run("cat /run/ha-cluster/checks"),
    ({ stdout }) => stdout.split("\n").includes(`${name}=bad`),
    { seconds: 60, intervalMs: 500 },
  );
}
