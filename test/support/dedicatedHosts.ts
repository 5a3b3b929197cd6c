import { createHash } from "node:crypto";
import { renderConfigTextByServer } from "../../core/diff/files.ts";
import { createPlan, type DedicatedHostsPlan, listServers } from "../../core/plan/plan.ts";
import { ROLE_BY_COMPONENT_TYPE } from "../../core/plan/servers.ts";
import { DEDICATED_CLUSTER_TYPE, DEDICATED_HOST_TYPE, type StateResource } from "../../core/state/resources.ts";
import { SAMPLES } from "./samples.ts";
import { dualStack, type RawStack, specOf } from "./specs.ts";

export function fakeFingerprint(seed: string): string {
  return `SHA256:${createHash("sha256").update(seed).digest("base64").slice(0, -1)}`;
}

/**
 * The default test cluster on dedicated hosts.
 *
 * @param hostKeys fingerprints that differ from the usual ones. Undefined leaves a host out.
 */
export function stackOnDedicatedHosts(
  changes: RawStack = {},
  hostKeys: Record<string, string | undefined> = {},
): RawStack {
  const raw = dualStack({ ...changes, machines: { source: "dedicated" } });
  const all = listServers(createPlan(specOf(raw))).map(({ id }) => [
    id,
    id in hostKeys ? hostKeys[id] : fakeFingerprint(id),
  ]);
  const recorded = Object.fromEntries(all.filter(([, key]) => key !== undefined)) as RawStack;
  return { ...raw, machines: { source: "dedicated", hostKeys: recorded } };
}

export function planDedicatedHosts(raw = stackOnDedicatedHosts()): DedicatedHostsPlan {
  return createPlan(specOf(raw)) as DedicatedHostsPlan;
}

/** The state of a cluster deployed from this plan. Unused fields are omitted. */
export function stateOfDedicatedHosts(plan: DedicatedHostsPlan): StateResource[] {
  const bundles = renderConfigTextByServer(plan, SAMPLES);
  const cluster = "urn:pulumi:dev::ha-cluster::ha-cluster:index:Cluster";
  const { customer, clusterName, internal } = plan;
  return [
    {
      urn: `${cluster}$${DEDICATED_CLUSTER_TYPE}::cluster-hosts`,
      type: DEDICATED_CLUSTER_TYPE,
      inputs: { customer, clusterName, internalCidr: internal.builtAs },
    },
    ...listServers(plan).flatMap((node) => {
      const [component] = Object.entries(ROLE_BY_COMPONENT_TYPE).find(([, role]) => role === node.role)!;
      const path = `${cluster}$${component}`;
      const resource = (type: string, name: string, inputs: RawStack): StateResource => ({
        ...{ urn: `${path}$${type}::${name}`, parent: `${path}::${node.id}`, type, inputs },
      });
      const fingerprint = plan.hostKeys[node.id];
      const command = (step: string, inputs: RawStack = {}): StateResource =>
        resource("command:remote:Command", `${node.id}-${step}`, { triggers: [fingerprint], ...inputs });
      return [
        resource(DEDICATED_HOST_TYPE, node.id, {
          fingerprint,
          hostname: node.hostname,
          zone: node.availabilityZone,
          disk: node.volume?.disk?.path,
          addresses: {
            internal: [node.internal],
            ...("external" in node && { external: Object.values(node.external) }),
          },
        }),
        command("scripts", { create: `sudo -n sh .ha-cluster-scripts ${node.role} 0123456789ab # as ${plan.sshUser}` }),
        command("adoption", { delete: "release-host.sh" }),
        command("secrets"),
        command("config", { stdin: bundles[node.id] }),
      ];
    }),
  ];
}
