import { type CloudSession, httpStatusOf } from "../../clients/openstack/session.ts";
import { Cinder, type CinderVolume } from "../../clients/openstack/cinder.ts";
import type { NeutronSecurityGroupRule } from "../../clients/openstack/neutron.ts";

/** The resources of an OpenStack project by type, in the format of the APIs. */
export interface CloudInventory {
  networks: NamedCloudResource[];
  subnets: (NamedCloudResource & { network_id: string; cidr: string })[];
  ports: (NamedCloudResource & {
    network_id: string;
    device_id: string;
    fixed_ips: { ip_address: string; subnet_id?: string }[];
  })[];
  /** Absent, like `floatingIps`, if the cloud does not offer routers. */
  routers?: NamedCloudResource[];
  floatingIps?: { id: string; description: string; floating_ip_address: string }[];
  groups: NamedCloudResource[];
  rules: NeutronSecurityGroupRule[];
  servers: ListedNovaServer[];
  /** The project's Nova server groups. Absent if the OpenStack user may not list them. */
  serverGroups?: Omit<NamedCloudResource, "description">[];
  /** The current OpenStack user's SSH key pairs, identified by name. Absent if the user may not list them. */
  keyPairs?: { name: string; public_key: string }[];
  /** The project's Cinder volumes. Absent if they cannot be listed, which matters only to a stack with volumes. */
  volumes?: CinderVolume[];
  /** The error that prevented listing the Cinder volumes, if any. */
  volumesError?: string;
}

export interface NamedCloudResource {
  id: string;
  name: string;
  description?: string | null;
}

export interface ListedNovaServer {
  id: string;
  name: string;
  /** The server's Nova status, such as `ACTIVE`, `BUILD` or `ERROR`. */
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
export async function readInventory(session: CloudSession): Promise<CloudInventory> {
  const { projectId } = session;
  if (projectId === undefined)
    throw new Error("The OpenStack credentials are not scoped to a project. Set OS_PROJECT_NAME.");
  const listNeutron = async <T extends { id: string }>(path: string): Promise<T[]> => {
    const key = path.replaceAll("-", "_");
    return readList(session, "network", `v2.0/${path}?project_id=${encodeURIComponent(projectId)}`, key);
  };
  const [networks, subnets, ports, groups, rules, servers, serverGroups, keyPairs, volumes] = await Promise.all([
    listNeutron<CloudInventory["networks"][number]>("networks"),
    listNeutron<CloudInventory["subnets"][number]>("subnets"),
    listNeutron<CloudInventory["ports"][number]>("ports"),
    listNeutron<NamedCloudResource>("security-groups"),
    listNeutron<NeutronSecurityGroupRule>("security-group-rules"),
    readList<ListedNovaServer>(session, "compute", "servers/detail?", "servers"),
    readServerGroups(session).catch(ignoreForbiddenOrNotFound),
    session
      .read<{ keypairs: { keypair: { name: string; public_key: string } }[] }>("compute", "os-keypairs")
      .catch(ignoreForbiddenOrNotFound),
    readVolumes(session),
  ]);
  const [routers, floatingIps] = await Promise.all([
    listNeutron<NamedCloudResource>("routers").catch(ignoreForbiddenOrNotFound),
    listNeutron<NonNullable<CloudInventory["floatingIps"]>[number]>("floatingips").catch(ignoreForbiddenOrNotFound),
  ]);
  return {
    ...(routers && { routers }),
    ...(floatingIps && { floatingIps }),
    ...{ networks, subnets, ports, groups, rules, servers },
    ...volumes,
    ...(serverGroups && { serverGroups }),
    ...(keyPairs && { keyPairs: keyPairs.keypairs.map(({ keypair }) => keypair) }),
  };
}

/** Nova limits the length of the server group list but sends no link to the next page, so this pages by offset. */
async function readServerGroups(session: CloudSession): Promise<CloudInventory["serverGroups"]> {
  const groups = new Map<string, Omit<NamedCloudResource, "description">>();
  for (;;) {
    const offset = groups.size;
    const path = `os-server-groups?offset=${offset}`;
    for (const group of await readList<NamedCloudResource>(session, "compute", path, "server_groups"))
      groups.set(group.id, group);
    if (groups.size === offset) return [...groups.values()];
  }
}

async function readVolumes(session: CloudSession): Promise<Pick<CloudInventory, "volumes" | "volumesError">> {
  const cinder = Cinder.find(session);
  if (!cinder) return { volumesError: "the cloud has no block storage service" };
  return readList<CinderVolume>(session, cinder.serviceType, "volumes/detail?", "volumes").then(
    (volumes) => ({ volumes }),
    (error: unknown) => ({ volumesError: (error as Error).message }),
  );
}

function ignoreForbiddenOrNotFound(error: unknown): undefined {
  const status = httpStatusOf(error);
  if (status !== 403 && status !== 404) throw error;
}

async function readList<T>(session: CloudSession, type: string, path: string, key: string): Promise<T[]> {
  return (await session.read<Record<string, T[]>>(type, path))[key]!;
}
