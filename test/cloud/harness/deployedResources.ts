import assert from "node:assert/strict";
import { exportStackState, type Stack } from "../../../clients/pulumi/stack.ts";
import { lab } from "./support.ts";

export interface StateResource {
  urn: string;
  id?: string;
  inputs?: Record<string, unknown>;
  outputs?: Record<string, unknown>;
  created?: string;
  dependencies?: string[];
  modified?: string;
  pendingReplacement?: boolean;
}

/** Reads the resources in the Pulumi state, keyed by `TYPE::NAME`. */
export async function readStateResources(stack: Stack): Promise<Map<string, StateResource>> {
  const text = await stack.runOrThrow(["stack", "export", "--stack", stack.options.name]);
  const { deployment } = JSON.parse(text) as { deployment: Partial<Record<"resources", StateResource[]>> };
  return new Map((deployment.resources ?? []).map((each) => [each.urn.split("$").at(-1)!, each]));
}

/** Makes the state say that a server has no config drive. Our diff ignores that, but the provider replaces the server. */
export async function withForcedReplacement<T>(stack: Stack, id: string, run: () => Promise<T>): Promise<T> {
  const setConfigDrive = async (configDrive: boolean) => {
    const state = JSON.parse(await exportStackState(stack)) as { deployment: { resources: StateResource[] } };
    const { inputs, outputs } = state.deployment.resources.find(({ urn }) => urn.endsWith(`:Instance::${id}`))!;
    for (const properties of [inputs!, outputs!]) properties["configDrive"] = configDrive;
    await stack.runOrThrow(["stack", "import", "--stack", stack.options.name], { input: JSON.stringify(state) });
  };
  await setConfigDrive(false);
  try {
    return await run();
  } finally {
    await setConfigDrive(true);
  }
}

interface Server {
  id: string;
  name: string;
  status: string;
  "OS-EXT-AZ:availability_zone": string;
  addresses: Record<string, { addr: string }[]>;
}

export async function listNovaServers(): Promise<Server[]> {
  return (await (await lab.openSession()).read<Record<"servers", Server[]>>("compute", "servers/detail")).servers;
}

/** Maps each server name to `ID NETWORK=ADDRESS,ADDRESS …`, to detect recreated servers and changed addresses. */
export async function snapshotServers(): Promise<Map<string, string>> {
  return new Map(
    (await listNovaServers()).map(({ id, name, addresses }) => [name, `${id} ${formatAddresses(addresses)}`]),
  );
}

function formatAddresses(addresses: Server["addresses"]): string {
  const networks = Object.entries(addresses).map(
    ([name, entries]) =>
      `${name}=${entries
        .map(({ addr }) => addr)
        .sort()
        .join()}`,
  );
  return networks.sort().join(" ");
}

/** Returns the IP addresses in a value of {@link snapshotServers}. */
export function parseServerAddresses(entry: string): string[] {
  return entry.match(/(?<=[=,])[^ ,]+/g) ?? [];
}

/** Asserts that the named server was recreated, and that all other servers are unchanged. */
export async function assertOnlyReplaced(name: string, before: Map<string, string>): Promise<void> {
  const now = await snapshotServers();
  assert.notEqual(now.get(name), before.get(name));
  for (const [other, id] of before) if (other !== name) assert.equal(now.get(other), id, other);
}
