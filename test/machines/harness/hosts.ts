import { holdsVip, SHOW_ADDRESSES_COMMAND } from "../../../clients/ssh/balancers/vipHolders.ts";
import { renderAcmeSecretFiles } from "../../../core/tiers/balancer/render/acme.ts";
import { DerivedSecrets } from "../../../core/secrets/derive.ts";
import { HOST_RELEASE } from "./image.ts";
import { until } from "../../../clients/process/poll.ts";
import { type Plan, createPlan, type PlannedLoadBalancer } from "../../../core/plan/plan.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderBalancerAdoptionSettings } from "../../../core/hosts/render/existing.ts";
import {
  renderLoadBalancerFiles,
  renderLoadBalancerSecretFiles,
} from "../../../core/tiers/balancer/render/balancerFiles.ts";
import { dualStack, type RawStack, specOf } from "../../support/specs.ts";
import { assertDone } from "./load-balancers.ts";
import type { Machine } from "./machine.ts";
import type { Site } from "./site.ts";

export const VIP = { ipv4: "203.0.113.48", ipv6: "2001:db8:40:67bb::1" };
export const INTERNAL_VIP = "198.51.100.200";
export const PASSWORD = "hunter2";
export const HOST_NUMBERS = [1, 2, 3];

/** Plans a stack whose load balancers are existing hosts. */
export function planExistingHosts(ipv6: boolean, changes: RawStack = {}): Plan {
  const host = (number: number): object => ({
    hostname: `lb${number}`,
    external: { ipv4: `203.0.113.${32 + number}`, ...(ipv6 && { ipv6: `2001:db8:40:${number}::1` }) },
    internal: `198.51.100.${192 + number}`,
    release: HOST_RELEASE,
    user: "root",
    hostKey: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f",
  });
  const machines = {
    source: "existing",
    privateKey: dualStack().rootSecret,
    loadBalancers: Object.fromEntries(HOST_NUMBERS.map((number) => [`dc${number}`, host(number)])),
  };
  const baseConfig = dualStack();
  delete baseConfig.database;
  return createPlan(
    specOf({
      ...baseConfig,
      machines,
      external: {
        ipv4: { cidr: "203.0.113.0/26", gateway: "203.0.113.62" },
        // The IPv6 gateway must answer, so it is the ExternalClient.
        ...(ipv6 && { ipv6: { prefix: "2001:db8:40::/48", gateway: "2001:db8:40::90" } }),
        vipRanges: ["203.0.113.48", ...(ipv6 ? ["2001:db8:40:67bb::/64"] : [])],
      },
      internal: { cidr: "198.51.100.128/25", vip: INTERNAL_VIP },
      vips: { www: { ipv4: VIP.ipv4, ...(ipv6 && { ipv6: VIP.ipv6 }) } },
      services: { web: { http: 80, healthCheck: "/" } },
      certificates: {},
      appServers: { app: { port: 8080, addresses: ["198.51.100.193", "198.51.100.194"] } },
      vrrp: { routerIds: { ipv4: 12, ipv6: 14, internal: 13 }, transport: "multicast" },
      ...changes,
    }),
  );
}

/** The hosts of {@link planExistingHosts}. Each runs an application, and has no load balancer configuration yet. */
export class ExistingHosts {
  private readonly machines: Readonly<Record<string, Machine>>;

  private constructor(machines: Readonly<Record<string, Machine>>) {
    this.machines = machines;
  }

  static async boot(site: Site, numbers = HOST_NUMBERS): Promise<ExistingHosts> {
    const machines = await Promise.all(
      numbers.map(async (number) => {
        const machine = await site.boot(`lb${number}`, ["external", "internal"]);
        await machine.output(
          `ip addr add 203.0.113.${32 + number}/27 dev eth0; ip addr add 198.51.100.${192 + number}/26 dev eth1; ` +
            "printf 'auto lo\\niface lo inet loopback\\nsource /etc/network/interfaces.d/*\\n' >/etc/network/interfaces; " +
            `mkdir /run/www && echo app${number} >/run/www/index.html && ` +
            `systemd-run -q --unit=app python3 -m http.server -b 198.51.100.${192 + number} -d /run/www 8080`,
        );
        return machine;
      }),
    );
    return new ExistingHosts(Object.fromEntries(machines.map((machine) => [machine.name, machine])));
  }

  get all(): Machine[] {
    return Object.values(this.machines);
  }

  get({ hostname }: PlannedLoadBalancer): Machine {
    return this.machines[hostname]!;
  }

  /** Adopts one host and pushes both bundles, like components/push.ts. */
  async push(
    planned: Plan,
    node: PlannedLoadBalancer,
    facts = renderBalancerAdoptionSettings(planned, node),
  ): Promise<string> {
    const machine = this.get(node);
    const adopted = await machine.run("/opt/ha-cluster/adopt.sh", facts);
    if (adopted.code !== 0) throw new Error(adopted.text);
    const acmeSecrets = renderAcmeSecretFiles(planned, node, new DerivedSecrets("root secret"));
    let text = "";
    for (const [bundle, files] of [
      ["secrets", [...renderLoadBalancerSecretFiles(planned, PASSWORD, {}), ...acmeSecrets]],
      ["files", renderLoadBalancerFiles(planned, node)],
    ] as const) {
      const result = await machine.push("load-balancer", bundle, bundleFiles(files));
      assertDone(result);
      text += result.text;
    }
    return text;
  }

  /** Waits until exactly one host holds all of these addresses, and returns its name. */
  async waitForSingleHolder(...addresses: string[]): Promise<string> {
    const holderNames = await until(
      `one host to have ${addresses.join(", ")}`,
      () => Promise.all(addresses.map((address) => this.holders(address))),
      (each) => each.every((names) => names.length === 1 && names[0] === each[0]![0]),
      { seconds: 40 },
    );
    return holderNames[0]![0]!;
  }

  private async holders(address: string): Promise<string[]> {
    const outputs = await Promise.all(
      this.all.map(async (each) => [each.name, (await each.run(SHOW_ADDRESSES_COMMAND)).stdout] as const),
    );
    return outputs.filter(([, text]) => holdsVip(text.split("\n"), address)).map(([name]) => name);
  }
}
