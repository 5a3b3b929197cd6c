import { setTimeout as sleep } from "node:timers/promises";
import { SERVER_SCRIPTS_DIR } from "../../../core/base/file.ts";
import { type BackendServerStatus, isEjected, isUp, parseRotationState, type RotationState } from "./rotationState.ts";

export const SHOW_ROTATION_COMMAND = `${SERVER_SCRIPTS_DIR}/rotation.sh show`;

/**
 * How long a server that has just started may take to pass its first health check, and all that `rise` requires. If it
 * was slow at first and got ejected, it has to pass the probes too.
 */
const RETURN_MS = { firstCheck: 10_000, probes: 30_000, allChecks: 120_000 };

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
      const causes = peers.map(
        (each) => `${each.server} is ${each.status === "DRAIN" ? "drained" : isEjected(each) ? "ejected" : "down"}`,
      );
      return `${name} is the last healthy server of service ${peers[0]!.backend} (${causes.join(", ")}), so restarting it interrupts that service`;
    }
  }

  /**
   * Returns the view of the first load balancer that answers, with the ejections of all, because only the active one sees
   * the traffic. One that doesn't answer while another does is not asked again. Empty if none answers.
   */
  private async readStatuses(): Promise<BackendServerStatus[]> {
    const answers = await Promise.all(
      this.queries.map((query) =>
        query()
          .then(parseRotationState)
          .catch(() => undefined),
      ),
    );
    const states = answers.filter((state): state is RotationState => Boolean(state?.backendServers.length));
    if (states.length === 0) return [];
    this.queries = this.queries.filter((_, index) => answers[index]?.backendServers.length);
    const drained = states[0]!.drained.map(({ server }) => server);
    const ejected = states.flatMap(({ backendServers }) => backendServers.filter(isEjected));
    return states[0]!.backendServers.map((each) =>
      drained.includes(each.server)
        ? { ...each, status: "DRAIN" }
        : (ejected.find(({ backend, server }) => backend === each.backend && server === each.server) ?? each),
    );
  }

  private warnOfMissingStatuses(): void {
    if (!this.hasWarned)
      this.warn("No load balancer reports which servers are healthy, so a group's last healthy server may restart.");
    this.hasWarned = true;
  }
}

function estimateReturnMs({ status }: BackendServerStatus): number {
  if (status === "DRAIN") return 0;
  if (isEjected({ status })) return RETURN_MS.probes;
  return /^DOWN \d/.test(status) ? RETURN_MS.allChecks : RETURN_MS.firstCheck;
}

export const RESTORE_PEERS_HINT = "Bring another server back first; see: ha-cluster server status";
