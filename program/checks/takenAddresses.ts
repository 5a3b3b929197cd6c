import * as openstack from "@pulumi/openstack";
import * as pulumi from "@pulumi/pulumi";
import { type Deployed, vipPort } from "../../core/diff/deployed";
import type { Problem } from "../../core/config/problems";
import type { Plan } from "../../core/plan/plan";
import { whyOf } from "../cloud/providerError";
import type { Matched } from "../../core/diff/matched";

export interface NewAddress {
  path: string;
  address: string;
  /** Nova's id of the server that is to have it, if that stands: a run that was cut may have given it the address. */
  machine?: string;
}

/** Addresses of the provider's network that the cluster is to have, and has not yet. */
export function newExternalAddresses(
  plan: Plan,
  { reserved, traces }: Deployed,
  { created, kept }: Pick<Matched, "created" | "kept">,
): NewAddress[] {
  const vips = plan.vips.flatMap(({ name, ...vip }) =>
    (["ipv4", "ipv6"] as const).flatMap((family): NewAddress[] => {
      const address = vip[family];
      return address === undefined || reserved.includes(vipPort(address))
        ? []
        : [{ path: `vips.${name}.${family}`, address }];
    }),
  );
  const balancers = [
    ...created.filter(({ id }) => !traces.includes(id)).map((node) => ({ node, has: [] as string[] })),
    ...kept.map(({ planned: node, standing }) => ({
      node,
      has: standing.addresses.external ?? [],
      machine: standing.machine,
    })),
  ];
  const own = balancers.flatMap(({ node, has, ...at }): NewAddress[] => {
    if (node.role !== "load-balancer") return [];
    const { ipv4, ipv6 } = node.external;
    const all: NewAddress[] = [
      { path: "external.ipv4.loadBalancers", address: ipv4, ...at },
      ...(ipv6 === undefined ? [] : [{ path: "external.ipv6.firstSubnet", address: ipv6, ...at }]),
    ];
    return all.filter(({ address }) => !has.includes(address));
  });
  return [...(plan.external.reserveVips ? vips : []), ...own];
}

/** Those that a port has which this user may see; of others see program/cloud/probeAddresses.ts. */
export async function taken(
  plan: Plan,
  deployed: Deployed,
  matched: Pick<Matched, "created" | "kept">,
): Promise<Problem[]> {
  if (plan.source === "existing") return [];
  const addresses = newExternalAddresses(plan, deployed, matched);
  if (addresses.length === 0) return [];
  try {
    const networkId =
      deployed.externalNetwork ?? (await openstack.networking.getNetwork({ name: plan.external.network })).id;
    const problems = await Promise.all(addresses.map((each) => holder(each, networkId)));
    return problems.flatMap((each) => each ?? []);
  } catch (error) {
    const why = whyOf(error);
    await pulumi.log.warn(
      `nobody knows whether the addresses that are new are taken, as Neutron can't be asked: ${why}`,
    );
    return [];
  }
}

async function holder({ path, address, machine }: NewAddress, networkId: string): Promise<Problem | undefined> {
  const { ids } = await openstack.networking.getPortIds({ networkId, fixedIp: address });
  if (ids[0] === undefined) return undefined;
  const { id, name, deviceId } = await openstack.networking.getPort({ portId: ids[0], networkId });
  const port = `port ${name === undefined || name === "" ? id : `${name} (${id})`}`;
  if (deviceId !== undefined && deviceId === machine) return undefined;
  if (deviceId !== undefined && deviceId !== "")
    return { path, cause: `${address} is taken: ${port} of ${deviceId} has it`, mend: "write an address that is free" };
  return {
    path,
    cause: `${address} is taken: ${port} has it, which is at no server`,
    mend: `if a run of this stack that was cut made it, \`npm run recover -- run\`; if it keeps the address for this cluster, which has a port of its own for that, \`openstack port delete ${id}\`; else write an address that is free`,
  };
}
