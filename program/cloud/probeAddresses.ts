import * as openstack from "@pulumi/openstack";
import * as pulumi from "@pulumi/pulumi";
import type { Problem } from "../../core/config/problems.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { type CloudSession, httpStatusOf } from "../../clients/openstack/session.ts";
import type { NewExternalAddress } from "../checks/takenAddresses.ts";
import { lookupOptions, providerErrorMessage } from "./provider.ts";

/** Matches Neutron's error for an address in use. The error does not name the project that holds it. */
const ADDRESS_IN_USE_PATTERN = /already allocated/i;
const USE_ASSIGNED_ADDRESS_HINT = "use an address that the provider has assigned to this customer";
const MISSING_MEMBER_ROLE_HINT =
  "the cloud user (openstack:cloud) needs the role member, and the provider must allow fixed IP addresses and allowed address pairs; without those permissions, use `external.routed` (docs/clouds.md)";

/** A security group id that does not exist. */
const NONEXISTENT_SECURITY_GROUP_ID = "00000000-0000-4000-8000-000000000000";

/**
 * Refuses an OpenStack user that has only the reader role: on a shared network, Neutron lets it create ports but not
 * delete them. Read-only.
 */
export async function checkCloudUserRole(
  { source }: Pick<Plan, "source">,
  addresses: readonly NewExternalAddress[],
  openSession: () => Promise<CloudSession>,
): Promise<Problem[]> {
  if (source === "existing" || addresses.length === 0) return [];
  try {
    if ((await openSession()).roles.join() !== "reader") return [];
  } catch {
    return []; // probeAddresses reports a failed login.
  }
  return [
    { path: "external.network", cause: "the cloud user has only the role reader", hint: MISSING_MEMBER_ROLE_HINT },
  ];
}

/**
 * Tests whether Neutron would allocate the new IP addresses, which ports of another project may hold. Also tests
 * whether this user may choose addresses and set allowed address pairs. The test is a request to create a port that is
 * meant to fail, so `pulumi preview` must not call this function.
 *
 * @param openSession logs in to the cloud; only called if an address is new
 */
export async function probeAddresses(
  plan: Plan,
  addresses: readonly NewExternalAddress[],
  openSession: () => Promise<CloudSession>,
): Promise<Problem[]> {
  if (plan.source === "existing" || addresses.length === 0) return [];
  const { id: network } = await openstack.networking.getNetwork({ name: plan.external.network }, lookupOptions);
  try {
    const session = await openSession();
    const probe = (subset: readonly NewExternalAddress[]) => probePortCreation(session, network, plan, subset);
    if ((await probe(addresses)) === undefined) return [];
    const problems = addresses.map(async (each): Promise<Problem[]> => {
      const [{ path, address, machine }, rejection] = [each, await probe([each])];
      if (rejection === undefined) return [];
      const { why, status } = rejection;
      // An existing server needs no new Neutron port, so ignore errors such as a full port quota.
      if (machine !== undefined && !ADDRESS_IN_USE_PATTERN.test(why)) return [];
      if (!ADDRESS_IN_USE_PATTERN.test(why))
        return [{ path, cause: `Neutron refuses to allocate ${address}: ${why}`, hint: hintForHttpStatus(status) }];
      if (await canProjectSeePortWithAddress(session, network, address)) return [];
      return [
        { path, cause: `${address} is taken by a port that this project cannot see`, hint: USE_ASSIGNED_ADDRESS_HINT },
      ];
    });
    const found = (await Promise.all(problems)).flat();
    // Missing permissions and cloud failures affect every address, so report them once.
    return found.filter(
      (each) => each.hint === USE_ASSIGNED_ADDRESS_HINT || each === found.find(({ hint }) => hint === each.hint),
    );
  } catch (error) {
    if (error instanceof pulumi.RunError) throw error;
    await pulumi.log.warn(
      `Could not check whether another project uses the new addresses: ${providerErrorMessage(error)}`,
    );
    return [];
  }
}

/**
 * Returns Neutron's reason for refusing a port with these addresses, if any. Neutron has no dry run, but it checks
 * permissions, then allocates the addresses, then looks up the security groups, the last two in one transaction
 * (`_create_port_db` in ML2). A port that fails only because of its group would therefore have received the addresses.
 * With a plugin that uses another order this finds nothing, and the run fails at the cluster's own ports, which are
 * created first.
 */
async function probePortCreation(
  session: CloudSession,
  network: string,
  { clusterName, loadBalancers: [balancer] }: Plan,
  addresses: readonly NewExternalAddress[],
): Promise<{ why: string; status: number | undefined } | undefined> {
  const pairs = addresses.every(({ path }) => path.startsWith("vips.")) ? undefined : balancer?.externalPairs;
  const port = {
    name: `ha-cluster-asks-${clusterName}`,
    network_id: network,
    admin_state_up: false,
    security_groups: [NONEXISTENT_SECURITY_GROUP_ID],
    fixed_ips: addresses.map(({ address }) => ({ ip_address: address })),
    ...(pairs && { allowed_address_pairs: pairs.map((each) => ({ ip_address: each })) }),
  };
  const response = await session
    .call("network", "v2.0/ports", "POST", { body: { port } })
    .catch((error: unknown) => ({ why: providerErrorMessage(error), status: httpStatusOf(error) }));
  if ("why" in response) return response.why.includes(NONEXISTENT_SECURITY_GROUP_ID) ? undefined : response;
  // This cloud accepts unknown security groups, so the port was created.
  const created = (await response.json()) as { port: { id: string } };
  await session.call("network", `v2.0/ports/${created.port.id}`, "DELETE").catch((error: unknown) => {
    throw new pulumi.RunError(
      `Cannot delete the temporary Neutron port that tested the new IP addresses, so they remain allocated (${providerErrorMessage(error)}). Run: openstack port delete ${created.port.id}`,
    );
  });
  return undefined;
}

/**
 * Whether this OpenStack project can see the Neutron port that holds the address. If so, checkTakenAddresses handles
 * the port, which may be the cluster's own, from an interrupted run.
 */
async function canProjectSeePortWithAddress(session: CloudSession, network: string, address: string): Promise<boolean> {
  const query = new URLSearchParams({ network_id: network, fixed_ips: `ip_address=${address}` });
  return (await session.read<{ ports: unknown[] }>("network", `v2.0/ports?${query.toString()}`)).ports.length > 0;
}

function hintForHttpStatus(status = 0): string {
  return status >= 400 && status < 500
    ? MISSING_MEMBER_ROLE_HINT
    : "check with `openstack port list` that Neutron works, then try again";
}
