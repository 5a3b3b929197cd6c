import assert from "node:assert/strict";
import type { NeutronPort } from "../../../clients/openstack/neutron.ts";
import { lab } from "./support.ts";

type Port = NeutronPort & { status: string };

/** Returns the test project's Neutron port with this name. */
export async function findPort(name: string): Promise<Port> {
  const { ports } = await (await lab.openSession()).read<{ ports: Port[] }>("network", `v2.0/ports?name=${name}`);
  assert.equal(ports.length, 1, `the number of ports named ${name}`);
  return ports[0]!;
}

export async function createExternalPort(name: string, address: string): Promise<void> {
  const session = await lab.openSession();
  const { networks } = await session.read<{ networks: [{ id: string }] }>("network", "v2.0/networks?name=external");
  const port = { name, network_id: networks[0].id, fixed_ips: [{ ip_address: address }] };
  await session.call("network", "v2.0/ports", "POST", { body: { port } });
}

export async function deletePort(name: string): Promise<void> {
  await (await lab.openSession()).call("network", `v2.0/ports/${(await findPort(name)).id}`, "DELETE");
}

/** Replaces a port's allowed address pairs. */
export async function setAllowedAddresses(name: string, addresses: readonly string[]): Promise<void> {
  const port = { allowed_address_pairs: addresses.map((address) => ({ ip_address: address })) };
  await (await lab.openSession()).call("network", `v2.0/ports/${(await findPort(name)).id}`, "PUT", { body: { port } });
}
