import type { Problem } from "../../../core/config/problems.ts";
import { configKeyForImage } from "../../../core/diff/checks/machines.ts";
import { configKeyForHostKey } from "../../../core/hosts/diff/dedicatedHosts.ts";
import type { PlannedHostLogin } from "./listHostLogins.ts";

type Host = Pick<PlannedHostLogin, "name" | "node" | "isUntouched">;

/** Selects the hosts that hold data or vote on it, and that a new host joins. */
export function listHostsWithNewPeers<T extends Host>(hosts: readonly T[]): T[] {
  return hosts.filter((host) => hosts.some((each) => each.isUntouched && arePeers(each, host)));
}

/**
 * Refuses a new host whose Debian release differs from that of its peers. It could not exchange data with them, or
 * would start an upgrade that cannot be undone.
 *
 * @param releases by host name, for the hosts that answered
 */
export function checkPeerReleases(hosts: readonly Host[], releases: ReadonlyMap<string, string>): Problem[] {
  const known = hosts.filter(({ name }) => releases.has(name));
  return known.flatMap((host) => {
    const peers = known.filter((each) => arePeers(each, host));
    const model = peers.find(({ isUntouched }) => !isUntouched) ?? peers[0];
    const [found, wanted] = [host, model].map((each) => each && releases.get(each.name)!.trim());
    if (!host.isUntouched || !model || found === wanted) return [];
    return {
      path: configKeyForHostKey(host.node.id),
      cause: `${host.name} runs Debian ${found!}, but ${model.name}, with which it shares its data, runs ${wanted!}`,
      hint: "install the same release on both",
    };
  });
}

function arePeers({ node }: Host, other: Host): boolean {
  const sharesData = node.role !== "load-balancer" && node.role !== "app-server";
  return sharesData && configKeyForImage(node) === configKeyForImage(other.node);
}
