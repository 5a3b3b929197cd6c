import type { ClusterSummary } from "../plan/describe.ts";
import { type StateResource, getUrnName, HA_CLUSTER_TYPE, unwrapSecrets } from "./resources.ts";

/** The resources of a Pulumi state, without the user's own and those that were replaced and are waiting to be deleted. */
export class StateIndex {
  readonly resources: StateResource[];
  private readonly byType = new Map<string, Record<string, StateResource>>();

  constructor(resources: readonly StateResource[]) {
    this.resources = resources.filter((each) => each.delete !== true && !isUsersResource(each));
    for (const each of this.resources) {
      if (!this.byType.has(each.type)) this.byType.set(each.type, {});
      this.byType.get(each.type)![getUrnName(each.urn)] = each;
    }
  }

  /** The resources of a type, by name. */
  ofType(type: string): Record<string, StateResource> {
    return this.byType.get(type) ?? {};
  }

  first(type: string): StateResource | undefined {
    return Object.values(this.ofType(type))[0];
  }

  /** The outputs of `HaCluster`, or else those that the program exported from `createCluster()`. */
  get outputs(): Partial<ClusterSummary> {
    const component = this.first(HA_CLUSTER_TYPE)?.outputs;
    const outputs = component?.["servers"] ? component : this.first("pulumi:pulumi:Stack")?.outputs;
    return unwrapSecrets(outputs ?? {}) as Partial<ClusterSummary>;
  }

  /** The configuration of the OpenStack provider that the cluster uses. A program may have several. */
  get providerConfig(): Record<string, unknown> {
    const providers = Object.values(this.ofType("pulumi:providers:openstack"));
    const used = providers.find(({ urn }) => this.resources.some(({ provider }) => provider?.startsWith(`${urn}::`)));
    return unwrapSecrets((used ?? providers[0])?.inputs ?? {}) as Record<string, unknown>;
  }

  /** The resources that are named `<server ID>-<suffix>`, by server ID. */
  byServer(type: string, suffix: string): Record<string, StateResource> {
    const found = Object.entries(this.ofType(type)).filter(([name]) => name.endsWith(`-${suffix}`));
    return Object.fromEntries(found.map(([name, each]) => [name.slice(0, -suffix.length - 1), each]));
  }
}

/** The user's resources may have the same types and names as the cluster's, and may be children of `HaCluster`. */
function isUsersResource({ urn, type, parent }: StateResource): boolean {
  if (parent === undefined || type === HA_CLUSTER_TYPE || type.startsWith("pulumi:")) return false;
  return !/(::|\$)ha-cluster:\w+:/.test(urn.replace(HA_CLUSTER_TYPE, ""));
}

/** Reads a text output, or else the input of the same name. Undefined if it is empty or encrypted. */
export function readText(resource: StateResource | undefined, key: string): string | undefined {
  const value = unwrapSecrets(resource?.outputs?.[key] ?? resource?.inputs?.[key]);
  return typeof value === "string" && value !== "" ? value : undefined;
}

/** Reads a text input. Empty if it is missing or encrypted. */
export function readInput(resource: Pick<StateResource, "inputs"> | undefined, key: string): string {
  const value = unwrapSecrets(resource?.inputs?.[key]);
  return typeof value === "string" ? value : "";
}

/** Reads PREFIX from a cloud resource that is named `PREFIX-<suffix>`. */
export function readNameWithoutSuffix(resource: StateResource | undefined, suffix: string): string | undefined {
  const name = readText(resource, "name");
  return name?.endsWith(`-${suffix}`) ? name.slice(0, -suffix.length - 1) : undefined;
}
