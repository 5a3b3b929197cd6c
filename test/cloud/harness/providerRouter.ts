import { exec } from "../../../clients/process/exec.ts";
import { lab } from "./support.ts";

/** An additional subnet on the test project's external network. */
export interface ProviderSubnet {
  /** The name of the Neutron subnet. */
  name: string;
  cidr: string;
  gateway: string;
  /** The router's address in the original subnet, with the prefix length. */
  routerAddress: string;
}

export const ROUTER_NAMESPACE = "ha-test-router";
export const ROUTER_INTERFACE = "leg";
const BRIDGE_INTERFACE = "halab-given-b";

/** Simulates a provider's router. It is the gateway of the additional subnets, and routes to the original ones. */
export class ProviderRouter {
  private readonly extraSubnets: readonly ProviderSubnet[];

  constructor(extraSubnets: readonly ProviderSubnet[]) {
    this.extraSubnets = extraSubnets;
  }

  async create(): Promise<void> {
    await this.remove();
    const [link] = JSON.parse(await ip("-n", "ha-lab-hv", "-j", "link", "show", "halab-test-b")) as [
      { master: string },
    ];
    await ip("netns", "add", ROUTER_NAMESPACE);
    await ip(
      "link",
      "add",
      ROUTER_INTERFACE,
      "netns",
      ROUTER_NAMESPACE,
      "type",
      "veth",
      "peer",
      "name",
      BRIDGE_INTERFACE,
      "netns",
      "ha-lab-hv",
    );
    await ip("-n", "ha-lab-hv", "link", "set", BRIDGE_INTERFACE, "master", link.master, "up");
    await runOrThrow(
      "ip",
      "netns",
      "exec",
      ROUTER_NAMESPACE,
      "sysctl",
      "-qw",
      "net.ipv4.ip_forward=1",
      "net.ipv6.conf.all.forwarding=1",
    );
    await ip("-n", ROUTER_NAMESPACE, "link", "set", ROUTER_INTERFACE, "up");
    for (const { name, cidr, gateway, routerAddress } of this.extraSubnets) {
      const [version, length] = [gateway.includes(":") ? "6" : "4", cidr.replace(/.*\//, "")];
      for (const each of [`${gateway}/${length}`, routerAddress])
        await ip(
          "-n",
          ROUTER_NAMESPACE,
          "addr",
          "add",
          each,
          "dev",
          ROUTER_INTERFACE,
          ...(version === "6" ? ["nodad"] : []),
        );
      // The lab host and the client are on the same link, so they need a route but no new address.
      await ip("route", "add", cidr, "dev", "halab-test");
      await lab.runInClientNamespace("ip", "route", "add", cidr, "dev", "eth1");
      const subnet = ["--network", "external", "--ip-version", version, "--subnet-range", cidr, "--gateway", gateway];
      await lab.runOpenStackCommand("subnet", "create", ...subnet, "--no-dhcp", name);
    }
  }

  /** Removes the router and its subnets, including leftovers of a killed test run. */
  async remove(): Promise<void> {
    await exec("ip", ["netns", "del", ROUTER_NAMESPACE]);
    await exec("ip", ["-n", "ha-lab-hv", "link", "del", BRIDGE_INTERFACE]);
    const subnets = await lab.queryOpenStack<{ Name: string }[]>("subnet", "list");
    for (const { name, cidr } of this.extraSubnets) {
      await exec("ip", ["route", "del", cidr, "dev", "halab-test"]);
      await lab.runInClientNamespace("ip", "route", "del", cidr, "dev", "eth1");
      if (subnets.some(({ Name }) => Name === name)) await lab.runOpenStackCommand("subnet", "delete", name);
    }
  }
}

function ip(...args: string[]): Promise<string> {
  return runOrThrow("ip", ...args);
}

async function runOrThrow(file: string, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await exec(file, args);
  if (code !== 0) throw new Error(`${file} ${args.join(" ")} exited with code ${code}: ${stderr.trim()}`);
  return stdout;
}
