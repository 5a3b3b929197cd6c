import assert from "node:assert/strict";
import * as pulumi from "@pulumi/pulumi";
import { computeClusterChange, matchServers } from "../../core/diff/change.ts";
import type { Problem } from "../../core/config/problems.ts";
import { createPlan } from "../../core/plan/plan.ts";
import type { CloudSession } from "../../clients/openstack/session.ts";
import { dualStack, specOf } from "./specs.ts";
import { stateOf } from "./state.ts";
import { parseDeployedState } from "../../core/state/parseState.ts";
import { type StateResource, vipPortName } from "../../core/state/resources.ts";

/*
 * A mock OpenStack cloud for the checks that run before any resource is created.
 * test/cloud/refusals.test.ts confirms that a real cloud responds in the same way.
 */

interface Image {
  id: string;
  minDiskGb?: number;
  properties?: Record<string, string>;
}

export const BOOKWORM = { os_distro: "debian", os_version: "12" };
export const TRIXIE = { os_distro: "debian", os_version: "13" };
const FLAVOR_DISK_SIZES: Record<string, number> = {
  "m1.small": 10,
  "m1.tiny": 1,
  "m1.medium": 20,
  "m1.xlarge": 80,
  diskless: 0,
};

export const SUBNETS = ["203.0.113.0/24", "2001:db8:45::/48"];

export const cloud = {
  images: {} as Record<string, Image>,
  zones: ["dc1", "dc2", "dc3", "dc4"] as string[] | undefined,
  subnets: SUBNETS,
  /** Allocation pools, by subnet CIDR. */
  pools: {} as Record<string, { start: string; end: string }[]>,
  /** If set, every provider call fails with this message. */
  shut: undefined as string | undefined,
  servers: {} as Record<string, { availabilityZone: string; flavorName: string }>,
  /** Existing ports, by IP address. */
  ports: {} as Record<string, { id: string; name: string; deviceId: string }>,
  /** The remaining quota, by Nova or Neutron quota name. Quotas that are not listed are unlimited. */
  left: {} as Record<string, number>,
};

/** A mock API session that lists the images and reports the quotas, each with a usage of 5. */
export const session = {
  projectId: "p",
  read: (service: string, path: string): Promise<object> => {
    if (service === "image")
      return Promise.resolve({
        images: Object.entries(cloud.images).map(([name, { properties }]) => ({ name, ...properties })),
      });
    const used = 5;
    const limit = (what: string): number => (cloud.left[what] === undefined ? -1 : cloud.left[what] + used);
    if (path === "limits") {
      const nova = [
        ["maxTotalInstances", "totalInstancesUsed"],
        ["maxTotalCores", "totalCoresUsed"],
        ["maxTotalRAMSize", "totalRAMUsed"],
        ["maxServerGroups", "totalServerGroupsUsed"],
      ] as const;
      const absolute = Object.fromEntries(nova.flatMap(([most, now]) => [[most, limit(most)] as const, [now, used]]));
      const maxServerGroupMembers = cloud.left["maxServerGroupMembers"] ?? 10;
      return Promise.resolve({ limits: { absolute: { ...absolute, maxServerGroupMembers } } });
    }
    assert.deepEqual([service, path], ["network", "v2.0/quotas/p/details.json"]);
    const neutron = ["port", "network", "subnet", "security_group", "security_group_rule", "router", "floatingip"];
    const quota = neutron.map((what) => [what, { limit: limit(what), used: used - 1, reserved: 1 }]);
    return Promise.resolve({ quota: Object.fromEntries(quota) as object });
  },
} as unknown as CloudSession;

/** Wraps a message in the verbose format in which the Pulumi engine reports provider errors. */
export function createProviderError(message: string): Error {
  const details = `invocation of openstack:x/y:z returned an error: invoking openstack:x/y:z: 1 error occurred:\n\t* ${message}\n\n`;
  return Object.assign(new Error(details), { details });
}

export function answerInvoke(token: string, inputs: Record<string, unknown>): object {
  const name = String(inputs["name"]);
  if (cloud.shut !== undefined) throw createProviderError(cloud.shut);
  const requireFound = <T>(found: T | undefined): T => {
    if (found === undefined) throw createProviderError(`no ${name}`);
    return found;
  };
  switch (token.split(":").at(-1)) {
    case "getImage":
      return requireFound(cloud.images[name]);
    case "getImageIds": {
      const wanted = Object.entries((inputs["properties"] ?? {}) as Record<string, string>);
      const matching = Object.values(cloud.images).filter(({ properties = {} }) =>
        wanted.every(([key, value]) => properties[key] === value),
      );
      return { ids: matching.map(({ id }) => id) };
    }
    case "getAvailabilityZones":
      return { names: requireFound(cloud.zones) };
    case "getInstanceV2":
      return requireFound(cloud.servers[String(inputs["id"])]);
    case "getFlavor":
      return { disk: requireFound(FLAVOR_DISK_SIZES[name]), vcpus: 2, ram: name === "m1.xlarge" ? 16000 : 1000 };
    case "getSubnet":
      assert.equal(inputs["networkId"], "id-of-external");
      return {
        id: requireFound(cloud.subnets.find((each) => each === inputs["cidr"])),
        allocationPools: cloud.pools[String(inputs["cidr"])] ?? [],
      };
    case "getPortIds": {
      assert.equal(inputs["networkId"], "id-of-external");
      const port = cloud.ports[String(inputs["fixedIp"])];
      return { ids: port === undefined ? [] : [port.id] };
    }
    case "getPort":
      return Object.values(cloud.ports).find(({ id }) => id === inputs["portId"])!;
    case "getSubnetPool":
    case "getNetwork":
      if (name === "nowhere") throw createProviderError("Your query returned no results.");
      return { id: `id-of-${name}` };
    default:
      throw new Error(`The mock cloud does not implement ${token}`);
  }
}

/** Makes the Pulumi runtime answer provider calls from {@link cloud}. */
export const installCloudMocks = (): Promise<void> =>
  pulumi.runtime.setMocks({
    newResource: () => {
      throw new Error("The cloud checks must not create resources");
    },
    call: ({ token, inputs }) => answerInvoke(token, inputs as Record<string, unknown>),
  });

/** Runs the cloud checks for a change to the stack file, and returns all problems. */
export async function findCloudProblems(
  changes: Parameters<typeof dualStack>[0],
  state: StateResource[] = defaultClusterState(),
  open = (): Promise<CloudSession> => Promise.resolve(session),
  mayRepair: string[] = [],
): Promise<Problem[]> {
  const { queryImagesAndZones, checkCloudResources } = await import("../../program/checks/cloudResources.ts");
  const spec = specOf(dualStack(changes));
  const planned = createPlan(spec);
  const now = parseDeployedState(state);
  const intent = { mayDelete: [], mayReplace: spec.mayReplace, mayRepair };
  const { cloud: answers, problems } = await queryImagesAndZones(planned, matchServers(planned, now), intent);
  return [
    ...problems,
    ...(await checkCloudResources(planned, now, computeClusterChange(planned, now, intent, answers), open)),
  ];
}

export function defaultClusterState(): StateResource[] {
  return stateOf(createPlan(specOf(dualStack())));
}

/** Defines the images "debian-12" and "next" with the given properties. */
export function setMockImages(debian12: Image["properties"], next: Image["properties"]): void {
  cloud.images = {
    "debian-12": { id: "id-of-debian-12", ...(debian12 && { properties: debian12 }) },
    next: { id: "id-of-next", ...(next && { properties: next }) },
  };
}

export const problemPaths = (problems: Problem[]): string[] => problems.map(({ path }) => path);

/** The port that holds a VIP. */
export function vipPortResource(address: string): StateResource {
  const type = "openstack:networking/port:Port";
  return {
    urn: `urn:pulumi:dev::ha-cluster::x$${type}::${vipPortName(address)}`,
    type,
    outputs: { networkId: "id-of-external" },
  };
}
