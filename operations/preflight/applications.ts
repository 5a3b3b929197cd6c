import { endpoint } from "../../core/config/ip";
import type { Fleet } from "../../clients/ssh/fleet";
import type { AppHost } from "../../program/hosts/expected";
import type { HostFacts } from "../../program/hosts/facts";
import { covers, type HostFinding, reached, usable } from "../../program/hosts/findings";
import { factsOf } from "./inspectHosts";

/** What was seen on a host that is to run an application. */
export interface AppLook {
  host: AppHost;
  unreachable?: string;
  facts?: HostFacts;
}

/** Packages of a runtime, and a few releases. */
const NEEDED = { tools: ["systemctl", "ss", "ip", "perl", "python3", "sftp"], mib: 500 };

export function lookAtApplications(fleet: Fleet, hosts: readonly AppHost[]): Promise<AppLook[]> {
  return Promise.all(
    hosts.map(async (host) => ({ host, ...(await factsOf(fleet, host.name, "$(ls /sys/class/net)")) })),
  );
}

/** The first push refuses the same (core/tiers/app/node/found-app-server.sh). */
export function judgeApplication(look: AppLook): HostFinding[] {
  const { host, facts } = look;
  if (!facts) return reached(look);
  const found = usable(host, facts, NEEDED);
  const problem = (what: string, mend: string): void =>
    void found.push({ level: "problem", host: host.name, what, mend });
  if (!Object.values(facts.addresses).some((all) => all.some((each) => each.split("/")[0] === host.internal)))
    problem(`does not have ${host.internal}`, "write the address that the host has as its `internal`");
  // What is there and listens is ours.
  if (facts.adopted) return found;
  for (const place of [...facts.taken, ...facts.caches.filter((path) => path === host.folder)])
    problem(`has ${place}, which is the name of what would come there`, "move it away, or take another host");
  for (const { address, port, process } of facts.listeners)
    if (host.ports.includes(port) && covers(address, host.internal))
      problem(
        `${process} listens on ${endpoint({ address, port })}, where the application or its release would`,
        `stop ${process}${port === host.ports[0] ? ", or choose another port for the group" : ""}`,
      );
  return found;
}
