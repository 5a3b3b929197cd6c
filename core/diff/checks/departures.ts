import type { Problem } from "../../config/problems.ts";
import { formatNameList, formatKeyPath } from "../../config/schema/messages.ts";
import type { Change } from "../change.ts";
import type { Deployed, DeployedServer } from "../../state/deployed.ts";
import { isTiedToDatacenter, type Server } from "../../plan/servers.ts";

/**
 * Checks the removal of datacenters. It must not be combined with adding one, which may be a rename, and must not
 * delete the last copy of the data.
 */
export function checkDatacenterRemoval(
  deployed: Deployed,
  { created, leaving, kept }: Change,
  mayDelete: readonly string[],
): Problem[] {
  const [switchedRole] = created.filter(
    (node) =>
      isTiedToDatacenter(node) &&
      leaving.some((each) => isTiedToDatacenter(each) && datacenterOf(each.id) === node.datacenter),
  );
  if (switchedRole) return [refuseDatabaseWitnessSwap(switchedRole)];
  const removed = [
    ...new Set(leaving.filter((each) => isTiedToDatacenter(each) && each.pushed).map(({ id }) => datacenterOf(id))),
  ];
  const added = [...new Set(created.filter(isTiedToDatacenter).map(({ datacenter }) => datacenter))].filter(
    (name) => !deployed.servers.some((each) => isTiedToDatacenter(each) && datacenterOf(each.id) === name),
  );
  if (removed.length > 0 && added.length > 0) {
    const hintFor = (name: string): string =>
      kept.some(({ planned }) => planned.role === "witness" && planned.image !== undefined)
        ? "also keep the old name, and move the servers with `availabilityZone` and `mayReplace`"
        : `use two runs: first remove ${formatNameList(removed)} (with \`quorumRisk\` and \`mayDelete\`), then add \`${name}\``;
    return added.map((name) => ({
      path: formatKeyPath(["datacenters", name]),
      cause: `is new, while ${formatNameList(removed)} would be deleted in the same run, with all servers in it`,
      hint: `if this is a rename, keep the old name: it is part of the server names and cannot be changed (\`availabilityZone\` can differ from it). Otherwise, ${hintFor(name)}`,
    }));
  }
  const databases = leaving.filter((each) => each.role === "database" && each.pushed);
  if (databases.length > 0 && !kept.some(({ planned }) => planned.role === "database")) {
    return [
      {
        path: "datacenters",
        cause: `all databases would be deleted, with their data: ${formatNameList(databases.map(({ id }) => id))}`,
        hint: "keep at least one deployed database. To remove the whole cluster, see docs/change-a-cluster.md",
      },
    ];
  }
  return databases.filter(({ id }) => !mayDelete.includes(id)).map(refuseDatabaseDeletion);
}

function refuseDatabaseWitnessSwap({ datacenter, role }: Server): Problem {
  return {
    path: formatKeyPath(["datacenters", datacenter, "witness"]),
    cause: `would swap db-${datacenter} and witness-${datacenter}, but they share an address, which is only released at the end of a run`,
    hint: `use two runs: first remove \`${datacenter}\` (with \`quorumRisk\`${role === "witness" ? ` and \`mayDelete: [db-${datacenter}]\`` : ""}), then add it again with the new setting`,
  };
}

/** @param id the ID of a load balancer, database, witness or store server */
export function datacenterOf(id: string): string {
  return id.replace(/^[a-z]+-/, "");
}

function refuseDatabaseDeletion({ id, hostname }: DeployedServer): Problem {
  return {
    path: formatKeyPath(["datacenters", datacenterOf(id)]),
    cause: `was removed from the stack file, so ${hostname} would be deleted with its copy of the data`,
    hint: `restore the datacenter. To remove it, check with \`ha-cluster verify\` that the other databases are synced, and add \`ha-cluster:mayDelete: [${id}]\``,
  };
}
