import type { Problem } from "../../config/problems";
import { listNames, pathText } from "../../config/schema/messages";
import type { Change } from "../change";
import type { Deployed, DeployedServer } from "../deployed";
import { isOfDatacenter, type Server } from "../../plan/servers";

/** Datacenters that leave: never under another name in the same run, and never with the last copy. */
export function departures(
  deployed: Deployed,
  { created, leaving, kept }: Change,
  mayDelete: readonly string[],
): Problem[] {
  const [turned] = created.filter(
    (node) =>
      isOfDatacenter(node) && leaving.some((each) => isOfDatacenter(each) && datacenterOf(each.id) === node.datacenter),
  );
  if (turned) return [otherKind(turned)];
  const going = [
    ...new Set(leaving.filter((each) => isOfDatacenter(each) && each.pushed).map(({ id }) => datacenterOf(id))),
  ];
  const coming = [...new Set(created.filter(isOfDatacenter).map(({ datacenter }) => datacenter))].filter(
    (name) => !deployed.servers.some((each) => isOfDatacenter(each) && datacenterOf(each.id) === name),
  );
  if (going.length > 0 && coming.length > 0) {
    const way = (name: string): string =>
      kept.some(({ planned }) => planned.role === "witness")
        ? "keep the name as well, and move its servers by `availabilityZone` and `mayReplace`"
        : `do it in two runs: first without ${listNames(going)} (with \`quorumRisk\` and \`mayDelete\`), then with \`${name}\``;
    return coming.map((name) => ({
      path: pathText(["datacenters", name]),
      cause: `is new, while ${listNames(going)} would be deleted in the same run, with all servers there`,
      mend: `if it is the same place under another name, keep the old name, which its servers bear for life (\`availabilityZone\` may be called anything); if not, ${way(name)}`,
    }));
  }
  const databases = leaving.filter((each) => each.role === "database" && each.pushed);
  if (databases.length > 0 && !kept.some(({ planned }) => planned.role === "database")) {
    return [
      {
        path: "datacenters",
        cause: `all databases would be deleted, with their data: ${listNames(databases.map(({ id }) => id))}`,
        mend: "keep at least one that stands; to remove the cluster, see docs/change-a-cluster.md (Remove a cluster)",
      },
    ];
  }
  return databases.filter(({ id }) => !mayDelete.includes(id)).map(dataLeaves);
}

function otherKind({ datacenter, role }: Server): Problem {
  return {
    path: pathText(["datacenters", datacenter, "witness"]),
    cause: `would have db-${datacenter} and witness-${datacenter} change places, whose address is free only at the end of a run`,
    mend: `in two runs: first without \`${datacenter}\` (with \`quorumRisk\`${role === "witness" ? ` and \`mayDelete: [db-${datacenter}]\`` : ""}), then with it as it shall be`,
  };
}

/** @param id of a load balancer, a database, a witness or a store's server */
export function datacenterOf(id: string): string {
  return id.replace(/^[a-z]+-/, "");
}

function dataLeaves({ id, hostname }: DeployedServer): Problem {
  return {
    path: pathText(["datacenters", datacenterOf(id)]),
    cause: `is gone from the file, so ${hostname} would be deleted with its copy of the data`,
    mend: `write the datacenter back; or, if it shall go, look that the other databases are synced (\`npm run verify\`), and add \`ha-cluster:mayDelete: [${id}]\``,
  };
}
