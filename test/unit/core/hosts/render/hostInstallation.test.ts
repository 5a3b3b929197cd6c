import assert from "node:assert/strict";
import { test } from "node:test";
import { parse } from "yaml";
import { listHostInstallations, renderCloudInitFiles } from "../../../../../core/hosts/render/hostInstallation.ts";
import { planDedicatedHosts } from "../../../../support/dedicatedHosts.ts";

const plan = planDedicatedHosts();
const hosts = listHostInstallations(plan);

test("every interface has its own unicast MAC address", () => {
  const addresses = new Set(hosts.flatMap(({ interfaces }) => interfaces.map(({ macAddress }) => macAddress)));
  assert.equal(addresses.size, 12);
  for (const address of addresses) assert.match(address, /^02(:[0-9a-f]{2}){5}$/);
});

test("the address filter allows the VIPs only on load balancers", () => {
  const allowed = (id: string): string[] => hosts.find((host) => host.id === id)!.interfaces[0]!.allowedAddresses;
  assert.deepEqual(allowed("lb-dc1").toSorted(), [
    "2001:db8:45:67bb::1",
    "2001:db8:45:b::1",
    "203.0.113.100",
    "203.0.113.11",
  ]);
  assert.deepEqual(allowed("db-dc1"), ["198.51.100.21"]);
});

test("a MAC address of digits stays text in YAML 1.1", () => {
  const host = { ...hosts[0]!, interfaces: [{ ...hosts[0]!.interfaces[0]!, macAddress: "12:11:22:33:44:55" }] };
  const { network } = renderCloudInitFiles(host, plan, "ssh-ed25519 AAAA");
  assert.match(JSON.stringify(parse(network, { version: "1.1" })), /"macaddress":"12:11:22:33:44:55"/);
});
