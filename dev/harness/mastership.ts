import type { LabCluster } from "./cluster.ts";

/** A state change of a load balancer's VRRP sync group, as logged by its notify script. */
export interface VrrpTransition {
  /** When the VRRP state changed, in milliseconds since the epoch. All lab servers share one clock. */
  at: number;
  name: string;
  state: string;
}

/** The state changes of a VRRP sync group during a period. */
export interface VrrpHistory {
  transitions: VrrpTransition[];
  /** How many times a load balancer became VRRP master. */
  handovers: number;
  /** Milliseconds for which more than one load balancer was VRRP master. */
  splitBrainMs: number;
}

/**
 * Reads the VRRP state changes since `begin` (milliseconds since the epoch) from the load balancers' journals. `master`
 * is the only master at that time.
 */
export async function readVrrpHistory(cluster: LabCluster, begin: number, master: string): Promise<VrrpHistory> {
  const journals = await Promise.all(
    cluster.loadBalancers.map(async (name) => {
      const since = `journalctl -q -o short-unix -t ha-cluster --since @${Math.floor(begin / 1000)}`;
      const { code, stdout, stderr } = await cluster.lab.ssh(name, since);
      // The journal of a load balancer that was deleted in the meantime is lost.
      if (code !== 0 && !stderr.includes("there is no server")) throw new Error(`${name}: ${stderr}`);
      return parseVrrpTransitions(name, stdout).filter(({ at }) => at >= begin);
    }),
  );
  return summarizeVrrpTransitions(
    journals.flat().sort((a, b) => a.at - b.at),
    master,
  );
}

/**
 * Parses the journal lines of notify.sh, such as `1763850000.123456 lb ha-cluster[1]: keepalived: GROUP VG_1 is now
 * MASTER`.
 */
export function parseVrrpTransitions(name: string, journal: string): VrrpTransition[] {
  return [...journal.matchAll(/^(\d+\.\d+) .*: keepalived: GROUP \S+ is now (\S+)$/gm)].map(([, at, state]) => ({
    at: Number(at) * 1000,
    name,
    state: state!,
  }));
}

export function summarizeVrrpTransitions(transitions: readonly VrrpTransition[], master: string): VrrpHistory {
  const masters = new Set([master]);
  let [handovers, splitBrainMs, since] = [0, 0, 0];
  for (const { at, name, state } of transitions) {
    if (masters.size > 1) splitBrainMs += at - since;
    since = at;
    if (state !== "MASTER") masters.delete(name);
    else if (!masters.has(name)) {
      masters.add(name);
      handovers++;
    }
  }
  return { transitions: [...transitions], handovers, splitBrainMs: Math.round(splitBrainMs) };
}
