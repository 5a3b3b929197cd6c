import { type CloudSession, httpStatusOf } from "../../clients/openstack/session";
import type { Rule } from "../../clients/openstack/neutron";

/** The resources of an OpenStack project by type, in the format of the APIs. */
export interface Inventory {
  networks: Named[];
  subnets: (Named & { network_id: string; cidr: string })[];
  ports: (Named & { network_id: string; device_id: string; fixed_ips: { ip_address: string }[] })[];
  groups: Named[];
  rules: Rule[];
  servers: Server[];
  /** Absent if the user is not allowed to list them. */
  serverGroups?: Omit<Named, "description">[];
  /** Key pairs are identified by name and belong to the current user. Absent if the user may not list them. */
  keyPairs?: { name: string; public_key: string }[];
}

export interface Named {
  id: string;
  name: string;
  description?: string;
}

export interface Server {
  id: string;
  name: string;
  /** E.g. `ACTIVE`, `BUILD`, `ERROR`. */
  status: string;
  /** The time of the first boot, or null if the server never booted. */
  "OS-SRV-USG:launched_at"?: string | null;
  /** The Nova operation in progress, such as `deleting`. */
  "OS-EXT-STS:task_state"?: string | null;
  metadata: Record<string, string>;
}

/**
 * Lists the project's resources. Filters by project ID, because an admin also sees other projects. Throws if the
 * credentials are not scoped to a project.
 */
export async function readInventory(session: CloudSession): Promise<Inventory> {
  const { projectId } = session;
  if (projectId === undefined)
    throw new Error("The OpenStack credentials are not scoped to a project. Set OS_PROJECT_NAME.");
  const listNeutron = async <T extends { id: string }>(path: string): Promise<T[]> => {
    const key = path.replaceAll("-", "_");
    return paged(session, "network", `v2.0/${path}?project_id=${encodeURIComponent(projectId)}`, key);
  };
  const [networks, subnets, ports, groups, rules, servers, serverGroups, keyPairs] = await Promise.all([
    listNeutron<Inventory["networks"][number]>("networks"),
    listNeutron<Inventory["subnets"][number]>("subnets"),
    listNeutron<Inventory["ports"][number]>("ports"),
    listNeutron<Named>("security-groups"),
    listNeutron<Rule>("security-group-rules"),
    paged<Server>(session, "compute", "servers/detail?", "servers"),
    session.read<{ server_groups: Omit<Named, "description">[] }>("compute", "os-server-groups").catch(unlisted),
    session
      .read<{ keypairs: { keypair: { name: string; public_key: string } }[] }>("compute", "os-keypairs")
      .catch(unlisted),
  ]);
  return {
    ...{ networks, subnets, ports, groups, rules, servers },
    ...(serverGroups && { serverGroups: serverGroups.server_groups }),
    ...(keyPairs && { keyPairs: keyPairs.keypairs.map(({ keypair }) => keypair) }),
  };
}

function unlisted(error: unknown): undefined {
  const status = httpStatusOf(error);
  if (status !== 403 && status !== 404) throw error;
}

async function paged<T extends { id: string }>(
  session: CloudSession,
  type: string,
  path: string,
  key: string,
): Promise<T[]> {
  const all: T[] = [];
  for (let marker: string | undefined = ""; marker !== undefined;) {
    const query: string = marker === "" ? "" : `&marker=${encodeURIComponent(marker)}`;
    const page = await session.read<Record<string, unknown>>(type, `${path}${query}`);
    const found = page[key] as T[];
    all.push(...found);
    const links = (page[`${key}_links`] ?? []) as { rel: string }[];
    marker = links.some(({ rel }) => rel === "next") ? found.at(-1)?.id : undefined;
  }
  return all;
}
