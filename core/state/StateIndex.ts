import { type StateResource, getUrnName, unwrapSecrets } from "./resources";

/** The resources of a Pulumi state, without those that have been replaced and are waiting to be deleted. */
export class StateIndex {
  readonly resources: StateResource[];
  private readonly byType = new Map<string, Record<string, StateResource>>();

  constructor(resources: readonly StateResource[]) {
    this.resources = resources.filter((each) => each.delete !== true);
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

  /** The resources that are named `<server ID>-<suffix>`, by server ID. */
  byServer(type: string, suffix: string): Record<string, StateResource> {
    const found = Object.entries(this.ofType(type)).filter(([name]) => name.endsWith(`-${suffix}`));
    return Object.fromEntries(found.map(([name, each]) => [name.slice(0, -suffix.length - 1), each]));
  }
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
