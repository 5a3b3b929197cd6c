import { type Role, ROLES } from "../../core/plan/servers.ts";

/** The properties of a server that determine its position in the patch order. */
export interface PatchTarget {
  /** The server's host name. */
  name: string;
  /** The server ID, such as `lb-dc1`. */
  id: string;
  role: Role;
}

/**
 * Picks the next server to patch. The order is load balancers, databases, the witness, stores, storage, application
 * servers, hosts. Within a role, the last datacenter comes first, as in a deployment. The active load balancer and the storage
 * primary are the last of their roles, so that the VIPs and NFS move only once.
 *
 * @param remaining the servers that have not been patched yet
 * @param active the load balancer that currently holds the VIPs
 */
export function nextServerToPatch<S extends PatchTarget>(
  remaining: readonly S[],
  active: string | undefined,
  storagePrimary?: string,
): S | undefined {
  const role = ROLES.find((each) => remaining.some((server) => server.role === each));
  const sameRole = remaining.filter((server) => server.role === role).sort((a, b) => compareNaturally(b.id, a.id));
  return sameRole.find(({ name }) => name !== active && name !== storagePrimary) ?? sameRole[0];
}

/** Returns the full patch order, assuming that the VIPs do not move until the active load balancer is patched. */
export function sortInPatchOrder<S extends PatchTarget>(
  servers: readonly S[],
  active: string | undefined,
  storagePrimary?: string,
): S[] {
  const ordered: S[] = [];
  for (;;) {
    const server = nextServerToPatch(
      servers.filter((each) => !ordered.includes(each)),
      active,
      storagePrimary,
    );
    if (server === undefined) return ordered;
    ordered.push(server);
  }
}

/** Compares strings with numbers in natural order, so that `dc2` sorts before `dc10`. */
function compareNaturally(a: string, b: string): number {
  return a.localeCompare(b, "en", { numeric: true });
}

/**
 * Selects servers by host name or ID, or all servers if `only` is empty. Returns an error message for an unknown name.
 */
export function selectServersByName<S extends PatchTarget>(
  servers: readonly S[],
  only: readonly string[],
): S[] | string {
  const unknown = only.find((selector) => !servers.some(({ name, id }) => selector === name || selector === id));
  if (unknown !== undefined)
    return `Unknown server ${unknown}. Available servers: ${servers.map(({ name }) => name).join(", ")}`;
  return only.length === 0 ? [...servers] : servers.filter(({ name, id }) => only.includes(name) || only.includes(id));
}
