import * as openstack from "@pulumi/openstack";
import * as pulumi from "@pulumi/pulumi";
import type { Problem } from "../../config/problems";
import type { Plan } from "../../plan/plan";
import type { CloudSession } from "../../operate/openstack/session";
import { ASKS, type Wanted } from "./taken";
import { whyOf } from "./why";

/** Neutron's words for an address that somebody has; which project that is it tells nobody. */
const ALLOCATED = /already allocated/i;
const ANOTHER = "write an address that the provider has given to this customer";

/**
 * Asks Neutron for every address that is new, and gives them all back, before anything is made. No tenant sees another's ports:
 * else the first address that is somebody's would end the run half-built, and the next one the run after that. Neutron also tells
 * here whether this user may choose addresses, and let a load balancer send from VIPs.
 *
 * What a run left that was killed goes first.
 *
 * @param open logs in to the cloud, if an address is new
 */
export async function unseen(
  plan: Plan,
  addresses: readonly Wanted[],
  open: () => Promise<CloudSession>,
): Promise<Problem[]> {
  const comes = addresses.filter(({ machine }) => machine === undefined);
  if (plan.source === "existing" || comes.length === 0) return [];
  const { id: network } = await openstack.networking.getNetwork({ name: plan.external.network });
  let session: CloudSession;
  try {
    session = await open();
  } catch (error) {
    await pulumi.log.warn(
      `nobody knows whether addresses that are new belong to somebody whom this project can't see: ${whyOf(error)}`,
    );
    return [];
  }
  const name = `${ASKS}-${plan.clusterName}`;
  const giveBack = async (): Promise<void> => {
    const query = `v2.0/ports?network_id=${encodeURIComponent(network)}&name=${encodeURIComponent(name)}`;
    const { ports } = await session.read<{ ports: { id: string }[] }>("network", query);
    await Promise.all(ports.map(({ id }) => session.call("network", `v2.0/ports/${id}`, "DELETE")));
  };
  try {
    await giveBack();
    const problems = await Promise.all(
      comes.map((each) => ask(session, { name, network_id: network }, plan, each)),
    ).finally(giveBack);
    const found = problems.flatMap((each) => each ?? []);
    // Rights, or a cloud that fails, are the same matter at every address.
    return found.filter((each) => each.mend === ANOTHER || each === found.find(({ mend }) => mend === each.mend));
  } catch (error) {
    // On a shared network Neutron lets a mere reader make ports, and not delete them.
    const why = whyOf(error);
    const cause = `ports ${name}, which ask for addresses, may stay until the next run: ${why}`;
    return [{ path: "external.network", cause, mend: mendOf(why) }];
  }
}

async function ask(
  session: CloudSession,
  about: { name: string; network_id: string },
  { loadBalancers: [balancer] }: Plan,
  { path, address }: Wanted,
): Promise<Problem | undefined> {
  const pairs = balancer?.externalPairs ?? [];
  const port = {
    ...about,
    admin_state_up: false,
    fixed_ips: [{ ip_address: address }],
    ...(path.startsWith("vips.") ? {} : { allowed_address_pairs: pairs.map((each) => ({ ip_address: each })) }),
  };
  try {
    await session.call("network", "v2.0/ports", "POST", { body: { port } });
    return undefined;
  } catch (error) {
    const why = whyOf(error);
    if (ALLOCATED.test(why))
      return {
        path,
        cause: `${address} is taken, by somebody whom this project can't see`,
        mend: ANOTHER,
      };
    return {
      path,
      cause: `Neutron does not give ${address}: ${why}`,
      mend: mendOf(why),
    };
  }
}

function mendOf(why: string): string {
  return / answers 4\d\d/.test(why)
    ? "whoever logs in (openstack:cloud) needs the role member; docs/build-a-cluster.md says what the provider has to allow: addresses of your choice, and allowed address pairs"
    : "`openstack port list` shows whether Neutron works; then once more";
}
