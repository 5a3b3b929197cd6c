import { setTimeout as sleep } from "node:timers/promises";
import { SERVER_SCRIPTS_DIR } from "../../../core/base/file.ts";
import { type BackendServerStatus, isUp, parseRotationState } from "./rotationState.ts";

export const SHOW_ROTATION_COMMAND = `${SERVER_SCRIPTS_DIR}/rotation.sh show`;

/** How long a server that has just started may take to pass its first health check, and all that `rise` requires. */
const RETURN_MS = { firstCheck: 10_000, allChecks: 120_000 };

export interface LastHealthyOptions {
  /** The servers that the load balancers list, but that have never been deployed. */
  newServers?: readonly string[];
  /** Whether to give the other servers time to return to rotation. */
  waits?: boolean;
}

/** Asks the load balancers which application servers are in rotation: healthy, and not drained. */
export class RotationReader {
  private hasWarned = false;
  private queries: readonly (() => Promise<string>)[];
  private readonly warn: (text: string) => void;

  /** @param queries each runs {@link SHOW_ROTATION_COMMAND} on one load balancer, and returns its output */
  constructor(queries: readonly (() => Promise<string>)[], warn: (text: string) => void) {
    this.queries = queries;
    this.warn = warn;
  }

  /** Lists the servers that a service sends no requests to. */
  async listServersOutOfRotation(): Promise<string[]> {
    const all = await this.readStatuses();
    return [...new Set(all.filter((each) => !isUp(each)).map(({ server }) => server))];
  }

  /** Puts unhealthy and drained servers first, so that they can be back before a healthy one restarts. */
  async sortUnhealthyFirst<Server extends { name: string; isUnsettled?: boolean }>(
    servers: readonly Server[],
  ): Promise<Server[]> {
    const outOfRotation = await this.listServersOutOfRotation();
    const rank = ({ name, isUnsettled }: Server): number => (outOfRotation.includes(name) ? 0 : isUnsettled ? 1 : 2);
    return servers.toSorted((a, b) => rank(a) - rank(b));
  }

  /** Says why a service would go down without this server. Undefined if none would, or if its group has no other. */
  async describeLastHealthyServer(
    name: string,
    { newServers = [], waits = true }: LastHealthyOptions = {},
  ): Promise<string | undefined> {
    const started = Date.now();
    for (;;) {
      const all = await this.readStatuses();
      if (all.length === 0) this.warnOfMissingStatuses();
      const peers = all
        .filter((each) => each.server === name && isUp(each))
        .map((own) => all.filter((each) => each !== own && each.backend === own.backend))
        .map((others) => others.filter((each) => isUp(each) || !newServers.includes(each.server)))
        .find((others) => others.length > 0 && !others.some(isUp));
      if (!peers) return undefined;
      if (waits && Date.now() - started < Math.max(...peers.map(estimateReturnMs))) {
        await sleep(1000);
        continue;
      }
      const causes = peers.map((each) => `${each.server} is ${each.status === "DRAIN" ? "drained" : "down"}`);
      return `${name} is the last healthy server of service ${peers[0]!.backend} (${causes.join(", ")}), so restarting it interrupts that service`;
    }
  }

  /** Returns the view of the first load balancer that answers, which is asked first from then on. Empty if none does. */
  private async readStatuses(): Promise<BackendServerStatus[]> {
    for (const query of this.queries) {
      const state = await query()
        .then(parseRotationState)
        .catch(() => undefined);
      if (!state?.backendServers.length) continue;
      this.queries = [query, ...this.queries.filter((other) => other !== query)];
      const drained = state.drained.map(({ server }) => server);
      return state.backendServers.map((each) => (drained.includes(each.server) ? { ...each, status: "DRAIN" } : each));
    }
    return [];
  }

  private warnOfMissingStatuses(): void {
    if (!this.hasWarned)
      this.warn("No load balancer reports which servers are healthy, so a group's last healthy server may restart.");
    this.hasWarned = true;
  }
}

function estimateReturnMs({ status }: BackendServerStatus): number {
  if (status === "DRAIN") return 0;
  return /^DOWN \d/.test(status) ? RETURN_MS.allChecks : RETURN_MS.firstCheck;
}

export const RESTORE_PEERS_HINT = "Bring another server back first; see: ha-cluster server status";
