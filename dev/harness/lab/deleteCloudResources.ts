import type { CloudSession } from "../../../clients/openstack/session.ts";
import { until } from "../../../clients/process/poll.ts";

/** In deletion order. `allProjects` is the query that an administrator needs to see other projects' resources. */
const RESOURCE_TYPES = [
  { service: "compute", path: "servers", key: "servers", allProjects: "?all_tenants=1" },
  { service: "compute", path: "os-server-groups", key: "server_groups", allProjects: "?all_projects=1" },
  { service: "compute", path: "os-keypairs", key: "keypairs" },
  { service: "network", path: "v2.0/ports", key: "ports" },
  { service: "network", path: "v2.0/networks", key: "networks" },
  { service: "network", path: "v2.0/security-groups", key: "security_groups" },
];

const BUILT_IN_NAMES = ["external", "default"];

type ListedResource = { id: string; name: string } | { keypair: { name: string } };

/**
 * Deletes all resources of a lab project except those named `external` or `default`. Throws if any remain.
 *
 * @param namePrefix delete the resources of all projects whose names start with this instead. Requires the admin
 * project.
 */
export async function deleteCloudResources(session: CloudSession, namePrefix?: string): Promise<void> {
  for (const { service, path, key, allProjects = "" } of RESOURCE_TYPES) {
    const accepted = new Set<string>();
    const deleteRemaining = async (): Promise<string[]> => {
      const query = namePrefix === undefined ? "" : allProjects;
      const remaining = (await session.read<Record<string, ListedResource[]>>(service, path + query))
        [key]!.map((each) => ("keypair" in each ? { id: each.keypair.name, name: each.keypair.name } : each))
        .filter(({ name }) =>
          namePrefix === undefined ? !BUILT_IN_NAMES.includes(name) : name.startsWith(namePrefix),
        );
      for (const { id } of remaining.filter(({ id }) => !accepted.has(id))) {
        await session.call(service, `${path}/${encodeURIComponent(id)}`, "DELETE");
        accepted.add(id);
      }
      return remaining.map(({ name }) => name);
    };
    // Nova deletes a server in the background, and Neutron may refuse a deletion until then.
    await until(`the ${key} to be deleted`, deleteRemaining, (names) => names.length === 0, { seconds: 120 });
  }
}
