import type { Cluster } from "../../harness/cluster";
import { localRepository } from "../../harness/packages";

export type Versions = Record<"haproxy" | "keepalived", string>;

/** A suffix that makes apt treat a version as newer. */
export const NEXT = "+next";

/**
 * Gives each load balancer an apt repository with its installed packages and newer rebuilds. Returns the installed
 * versions.
 */
export async function offerVersions({ lab, loadBalancers }: Cluster): Promise<Versions> {
  const builds = (["haproxy", "keepalived"] as const).flatMap((name) =>
    ["", NEXT].map((suffix) => ({ package: name, suffix })),
  );
  for (const name of loadBalancers) await lab.on(name, localRepository(builds));
  const queryVersion = (name: string): Promise<string> =>
    lab.on(loadBalancers[0]!, `dpkg-query -W -f='\${Version}' ${name}`);
  return { haproxy: await queryVersion("haproxy"), keepalived: await queryVersion("keepalived") };
}
