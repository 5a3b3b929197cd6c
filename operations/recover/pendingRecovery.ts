import type { CloudSession } from "../../clients/openstack/session";
import { assertSame, decide, saidOfAll } from "./decide";
import { readInventory } from "./inventory";
import type { Deployment } from "./state";

/**
 * Describes what {@link recover} must do before the next deployment. Returns an empty list if the state matches the cloud.
 *
 * @param exported the output of `pulumi stack export`, with or without secrets
 */
export async function toRecover(session: CloudSession, exported: string): Promise<string[]> {
  const { deployment } = JSON.parse(exported) as { deployment: Deployment };
  const cloud = await readInventory(session);
  assertSame(deployment, cloud);
  const { adopted, unclear } = decide(deployment, cloud);
  return saidOfAll({ adopted, unclear, forgotten: [] });
}
