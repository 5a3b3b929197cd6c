import assert from "node:assert/strict";
import type { Stack } from "../../clients/pulumi/stack";
import { resolveCloudAccess, CloudSession } from "../../clients/openstack/session";
import { lab } from "./support";

export interface Row {
  urn: string;
  id?: string;
  created?: string;
  dependencies?: string[];
  modified?: string;
  pendingReplacement?: boolean;
}

/** What the state has, by type and name. */
export async function resources(stack: Stack): Promise<Map<string, Row>> {
  const text = await stack.runOrThrow(["stack", "export", "--stack", stack.options.name]);
  const { deployment } = JSON.parse(text) as { deployment: { resources?: Row[] } };
  return new Map((deployment.resources ?? []).map((each) => [each.urn.split("$").at(-1)!, each]));
}

interface Server {
  id: string;
  name: string;
  status: string;
  addresses: Record<string, { addr: string }[]>;
}

/** What Nova has in the tests' project; asked directly, as the client of the command line takes seconds to start. */
export async function listed(): Promise<Server[]> {
  const session = await CloudSession.open(resolveCloudAccess({}, await lab.environment()));
  return (await session.read<{ servers: Server[] }>("compute", "servers/detail")).servers;
}

/** Nova's ids and Neutron's addresses: who is who, and where. */
export async function servers(): Promise<Map<string, string>> {
  return new Map((await listed()).map(({ id, name, addresses }) => [name, `${id} ${whereabouts(addresses)}`]));
}

function whereabouts(addresses: Server["addresses"]): string {
  const networks = Object.entries(addresses).map(
    ([name, on]) =>
      `${name}=${on
        .map(({ addr }) => addr)
        .sort()
        .join()}`,
  );
  return networks.sort().join(" ");
}

/** One is another server by now, and all others are the very servers that they were. */
export async function onlyReplaced(name: string, before: Map<string, string>): Promise<void> {
  const now = await servers();
  assert.notEqual(now.get(name), before.get(name));
  for (const [other, id] of before) if (other !== name) assert.equal(now.get(other), id, other);
}
