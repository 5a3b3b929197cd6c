import * as openstack from "@pulumi/openstack";
import * as pulumi from "@pulumi/pulumi";
import type { Problem } from "../../core/config/problems";
import type { Plan } from "../../core/plan/plan";
import { type CloudSession, httpStatusOf } from "../../clients/openstack/session";
import type { NewAddress } from "../checks/takenAddresses";
import { whyOf } from "./providerError";

/** Neutron's words for an address that somebody has; which project that is it tells nobody. */
const ALLOCATED = /already allocated/i;
const ANOTHER = "write an address that the provider has given to this customer";
const MEMBER =
  "whoever logs in (openstack:cloud) needs the role member; docs/build-a-cluster.md says what the provider has to allow: addresses of your choice, and allowed address pairs";

/** The id of no security group. */
const NO_GROUP = "00000000-0000-4000-8000-000000000000";

/** Refuses a login that has only the reader role: on a shared network, Neutron lets it create ports but not delete them. Read-only. */
export async function checkCloudRole(
  { source }: Pick<Plan, "source">,
  addresses: readonly NewAddress[],
  open: () => Promise<CloudSession>,
): Promise<Problem[]> {
  if (source === "existing" || addresses.length === 0) return [];
  try {
    if ((await open()).roles.join() !== "reader") return [];
  } catch {
    return []; // probeAddresses reports a failed login.
  }
  return [{ path: "external.network", cause: "Keystone gives this login the role reader alone", mend: MEMBER }];
}

/**
 * Finds out whether Neutron would allocate the new addresses, which another project's invisible ports may hold. The answer also shows whether
 * this user may choose addresses and set allowed address pairs. Sends a port creation that is meant to fail, so a preview must not call it.
 *
 * @param open logs in to the cloud; only called if an address is new
 */
export async function probeAddresses(
  plan: Plan,
  addresses: readonly NewAddress[],
  open: () => Promise<CloudSession>,
): Promise<Problem[]> {
  if (plan.source === "existing" || addresses.length === 0) return [];
  const { id: network } = await openstack.networking.getNetwork({ name: plan.external.network });
  try {
    const session = await open();
    const against = (some: readonly NewAddress[]) => objection(session, network, plan, some);
    if ((await against(addresses)) === undefined) return [];
    const problems = addresses.map(async (each): Promise<Problem[]> => {
      const [{ path, address, machine }, rejection] = [each, await against([each])];
      if (rejection === undefined) return [];
      const { why, status } = rejection;
      // A server that stands needs no new port: what else speaks against one, a full quota say, is not its matter.
      if (machine !== undefined && !ALLOCATED.test(why)) return [];
      if (!ALLOCATED.test(why))
        return [{ path, cause: `Neutron does not give ${address}: ${why}`, mend: fixForStatus(status) }];
      if (await isSeen(session, network, address)) return [];
      return [{ path, cause: `${address} is taken, by somebody whom this project can't see`, mend: ANOTHER }];
    });
    const found = (await Promise.all(problems)).flat();
    // Rights, or a cloud that fails, are the same matter at every address.
    return found.filter((each) => each.mend === ANOTHER || each === found.find(({ mend }) => mend === each.mend));
  } catch (error) {
    if (error instanceof pulumi.RunError) throw error;
    await pulumi.log.warn(
      `nobody knows whether addresses that are new belong to somebody whom this project can't see: ${whyOf(error)}`,
    );
    return [];
  }
}

/**
 * Neutron has no dry run. But it looks at a port's rights, then takes its addresses, then looks for its security groups, the last two in one
 * transaction (`_create_port_db` of ML2): a port that fails for its group alone would have got the addresses. Where another plugin goes
 * in another order, nothing is found here, and the cluster's own ports, which come before all else, end the run.
 */
async function objection(
  session: CloudSession,
  network: string,
  { clusterName, loadBalancers: [balancer] }: Plan,
  addresses: readonly NewAddress[],
): Promise<{ why: string; status: number | undefined } | undefined> {
  const pairs = addresses.every(({ path }) => path.startsWith("vips.")) ? undefined : balancer?.externalPairs;
  const port = {
    name: `ha-cluster-asks-${clusterName}`,
    network_id: network,
    admin_state_up: false,
    security_groups: [NO_GROUP],
    fixed_ips: addresses.map(({ address }) => ({ ip_address: address })),
    ...(pairs && { allowed_address_pairs: pairs.map((each) => ({ ip_address: each })) }),
  };
  const answer = await session
    .call("network", "v2.0/ports", "POST", { body: { port } })
    .catch((error: unknown) => ({ why: whyOf(error), status: httpStatusOf(error) }));
  if ("why" in answer) return answer.why.includes(NO_GROUP) ? undefined : answer;
  // A cloud that takes any group has made it.
  const made = (await answer.json()) as { port: { id: string } };
  await session.call("network", `v2.0/ports/${made.port.id}`, "DELETE").catch((error: unknown) => {
    throw new pulumi.RunError(
      `a port that only asked for addresses holds them now (${whyOf(error)}): openstack port delete ${made.port.id}`,
    );
  });
  return undefined;
}

/** Then program/checks/takenAddresses.ts has judged it: it may be the cluster's own, from a run that was cut. */
async function isSeen(session: CloudSession, network: string, address: string): Promise<boolean> {
  const query = new URLSearchParams({ network_id: network, fixed_ips: `ip_address=${address}` });
  return (await session.read<{ ports: unknown[] }>("network", `v2.0/ports?${query.toString()}`)).ports.length > 0;
}

function fixForStatus(status = 0): string {
  return status >= 400 && status < 500 ? MEMBER : "`openstack port list` shows whether Neutron works; then once more";
}
