import { exec } from "../../clients/exec";
import { lab } from "./support";

/** An additional subnet on the test project's external network. */
export interface Given {
  /** The name of the Neutron subnet. */
  name: string;
  cidr: string;
  gateway: string;
  /** The router's address in the original subnet, with the prefix length. */
  before: string;
}

export const ROUTER = "ha-test-router";
export const ROUTER_LEG = "leg";
const FAR = "halab-given-b";

/** Simulates a provider's router. It is the gateway of the additional subnets, and routes to the original ones. */
export class Provider {
  constructor(private readonly given: readonly Given[]) {}

  async give(): Promise<void> {
    await this.takeBack();
    const [shown] = JSON.parse(await ip("-n", "ha-lab-hv", "-j", "link", "show", "halab-test-b")) as [
      { master: string },
    ];
    await ip("netns", "add", ROUTER);
    await ip("link", "add", ROUTER_LEG, "netns", ROUTER, "type", "veth", "peer", "name", FAR, "netns", "ha-lab-hv");
    await ip("-n", "ha-lab-hv", "link", "set", FAR, "master", shown.master, "up");
    await must(
      "ip",
      "netns",
      "exec",
      ROUTER,
      "sysctl",
      "-qw",
      "net.ipv4.ip_forward=1",
      "net.ipv6.conf.all.forwarding=1",
    );
    await ip("-n", ROUTER, "link", "set", ROUTER_LEG, "up");
    for (const { name, cidr, gateway, before } of this.given) {
      const [version, length] = [gateway.includes(":") ? "6" : "4", cidr.replace(/.*\//, "")];
      for (const each of [`${gateway}/${length}`, before])
        await ip("-n", ROUTER, "addr", "add", each, "dev", ROUTER_LEG, ...(version === "6" ? ["nodad"] : []));
      // The lab host and the client are on the same link, so they need a route but no new address.
      await ip("route", "add", cidr, "dev", "halab-test");
      await lab.client("ip", "route", "add", cidr, "dev", "eth1");
      const subnet = ["--network", "external", "--ip-version", version, "--subnet-range", cidr, "--gateway", gateway];
      await lab.openstackDo("subnet", "create", ...subnet, "--no-dhcp", name);
    }
  }

  /** Removes the router and its subnets, including leftovers of a killed test run. */
  async takeBack(): Promise<void> {
    await exec("ip", ["netns", "del", ROUTER]);
    await exec("ip", ["-n", "ha-lab-hv", "link", "del", FAR]);
    const subnets = await lab.openstack<{ Name: string }[]>("subnet", "list");
    for (const { name, cidr } of this.given) {
      await exec("ip", ["route", "del", cidr, "dev", "halab-test"]);
      await lab.client("ip", "route", "del", cidr, "dev", "eth1");
      if (subnets.some(({ Name }) => Name === name)) await lab.openstackDo("subnet", "delete", name);
    }
  }
}

function ip(...args: string[]): Promise<string> {
  return must("ip", ...args);
}

async function must(file: string, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await exec(file, args);
  if (code !== 0) throw new Error(`${file} ${args.join(" ")} exited with code ${code}: ${stderr.trim()}`);
  return stdout;
}
