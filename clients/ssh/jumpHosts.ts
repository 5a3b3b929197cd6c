/** Finds a way to the internal servers when their usual jump host is down. */
export class JumpHosts {
  private readonly failed = new Set<string>();
  private readonly standIns: readonly string[];

  /** @param standIns the load balancers that this machine connects to directly */
  constructor(standIns: readonly string[]) {
    this.standIns = standIns;
  }

  /** Notes how the last connection to a server went. After a failure, it is the last jump host to be tried. */
  record(host: string, isReachable: boolean): void {
    this.failed[isReachable ? "delete" : "add"](host);
  }

  /** Calls `attempt` with one jump host after the other, until it returns a result. */
  async find<T>(usual: string, attempt: (host: string) => Promise<T | undefined>): Promise<T | undefined> {
    const hosts = new Set([usual, ...this.standIns]);
    for (const host of hosts.difference(this.failed).union(hosts)) {
      const result = await attempt(host);
      if (result !== undefined) return result;
    }
    return undefined;
  }
}
