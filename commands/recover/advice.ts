import type { DeployedCluster } from "../../clients/pulumi/deployed.ts";
import type { ExportedDeployment } from "../../core/state/resources.ts";
import { assertStateMatchesCloud, reconcileStateWithCloud, describeRecoveryPlan } from "./decide.ts";
import type { CloudInventory } from "./inventory.ts";

/** Returns Nova's status of a server, or undefined if the server does not exist. */
type ReadServerStatus = (id: string, name: string) => Promise<string | undefined>;

/**
 * Names the command that brings the remaining database nodes back once one node accepts writes. `verify --repair` only
 * repairs servers that were fully deployed, and it does not power servers on.
 */
export async function adviseAfterRecovery(
  stackName: string,
  { machines, last }: Pick<DeployedCluster, "machines" | "last">,
  readServerStatus: ReadServerStatus,
): Promise<string> {
  const stackOption = `--stack ${stackName}`;
  const members = machines.filter(({ role }) => role === "database" || role === "witness");
  const statuses = await Promise.all(
    members.map(async ({ server, name }) =>
      server ? ((await readServerStatus(server.id, name).catch(() => "UNKNOWN")) ?? "DELETED") : "NOT CREATED",
    ),
  );
  const withStatus = (status: string): string[] =>
    members.filter((_, index) => statuses[index] === status).map(({ name }) => name);
  const [stopped, deleted] = [withStatus("SHUTOFF"), withStatus("DELETED")];
  const isUnfinished = last?.ended === false || members.some(({ commands }) => commands.config === undefined);

  const steps = stopped.map((name) => `Start ${name} and wait until it has joined: openstack server start ${name}`);
  if (members.some(({ isDedicatedHost }) => isDedicatedHost))
    steps.push(`Reinstall each wiped host, and set it up: ha-cluster replace HOST ${stackOption}`);
  if (members.some(({ runsOn }) => runsOn !== undefined))
    steps.push(`Replace each lost server, or its host: ha-cluster replace NAME ${stackOption}`);
  if (deleted.length > 0) steps.push(`Recreate ${deleted.join(", ")}: pulumi up --refresh ${stackOption}`);
  else if (isUnfinished) steps.push(`Finish the last deployment: pulumi up ${stackOption}`);
  else steps.push(`Bring back any node that has not joined: ha-cluster verify --repair ${stackOption}`);
  return ["Next steps:", ...steps.map((step) => `  ${step}`)].join("\n");
}

/**
 * Lists the Pulumi state corrections that {@link recoverStackState} must make before the next deployment, if any.
 *
 * @param exported the output of `pulumi stack export`, with or without secrets
 */
export function listPendingRecoverySteps(cloud: CloudInventory, exported: string): string[] {
  const { deployment } = JSON.parse(exported) as { deployment: ExportedDeployment };
  assertStateMatchesCloud(deployment, cloud);
  const { adopted, ambiguous } = reconcileStateWithCloud(deployment, cloud);
  return describeRecoveryPlan({ adopted, ambiguous, abandonedCreates: [] });
}
