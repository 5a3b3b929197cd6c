import { formatEndpoint } from "../../core/config/ip.ts";
import type { SshClient } from "../../clients/ssh/sshClient.ts";
import type { ExpectedAppHost } from "../../program/hosts/expected.ts";
import type { HostFacts } from "../../program/hosts/facts.ts";
import {
  doesBindAddressCover,
  type HostFinding,
  checkHostReachable,
  checkHostPrerequisites,
} from "../../program/hosts/findings.ts";
import { readHostFacts } from "./inspectHosts.ts";

/** The inspection result of an existing host (not created by ha-cluster) that will run an application. */
export interface AppHostInspection {
  host: ExpectedAppHost;
  unreachable?: string;
  facts?: HostFacts;
}

/** The commands that an application host needs, and the free MiB for the language runtime and a few releases. */
const APP_HOST_REQUIREMENTS = { tools: ["systemctl", "ss", "ip", "perl", "python3", "sftp"], mib: 500 };

export function inspectAppHosts(fleet: SshClient, hosts: readonly ExpectedAppHost[]): Promise<AppHostInspection[]> {
  return Promise.all(
    hosts.map(async (host) => ({ host, ...(await readHostFacts(fleet, host.name, "$(ls /sys/class/net)")) })),
  );
}

/** Checks that a host can run its application. The first deployment repeats these checks in found-app-server.sh. */
export function checkAppHost(inspection: AppHostInspection): HostFinding[] {
  const { host, facts } = inspection;
  if (!facts) return checkHostReachable(inspection);
  const findings = checkHostPrerequisites(host, facts, APP_HOST_REQUIREMENTS);
  const problem = (what: string, hint: string): void =>
    void findings.push({ level: "problem", host: host.name, what, hint });
  if (!Object.values(facts.addresses).some((all) => all.some((each) => each.split("/")[0] === host.internal)))
    problem(
      `does not have the address ${host.internal}`,
      "set the host's `internal` in the stack file to its actual address",
    );
  // If ha-cluster already manages this host, existing files and listening ports come from an earlier deployment.
  if (facts.isAlreadyManaged) return findings;
  for (const conflict of [...facts.conflictingNames, ...facts.varCachePaths.filter((path) => path === host.folder)])
    problem(
      `already has ${conflict}, which the deployment would create`,
      "move it out of the way, or use another host",
    );
  for (const { address, port, process } of facts.listeners)
    if (host.ports.includes(port) && doesBindAddressCover(address, host.internal))
      problem(
        `${process} listens on ${formatEndpoint({ address, port })}, which the application or its helper services need`,
        `stop ${process}${port === host.ports[0] ? ", or choose another port for the group" : ""}`,
      );
  return findings;
}
