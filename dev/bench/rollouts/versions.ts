import type { LabCluster } from "../../harness/cluster.ts";
import { buildLocalAptRepositoryScript } from "../../harness/packages.ts";

export type BalancerPackageVersions = Record<"haproxy" | "keepalived", string>;

/** A suffix that makes apt treat a version as newer. */
export const NEWER_VERSION_SUFFIX = "+next";

/**
 * Gives each load balancer an apt repository with its installed packages and newer rebuilds. Returns the installed
 * versions.
 */
export async function publishPackageVersions({ lab, loadBalancers }: LabCluster): Promise<BalancerPackageVersions> {
  const builds = (["haproxy", "keepalived"] as const).flatMap((name) =>
    ["", NEWER_VERSION_SUFFIX].map((suffix) => ({ package: name, suffix })),
  );
  for (const name of loadBalancers) await lab.sshOrThrow(name, buildLocalAptRepositoryScript(builds));
  const queryVersion = (name: string): Promise<string> =>
    lab.sshOrThrow(loadBalancers[0]!, `dpkg-query -W -f='\${Version}' ${name}`);
  return { haproxy: await queryVersion("haproxy"), keepalived: await queryVersion("keepalived") };
}
