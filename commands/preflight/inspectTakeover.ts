import type { SshClient } from "../../clients/ssh/sshClient.ts";
import type { Plan } from "../../core/plan/plan.ts";
import type { HostFinding } from "../../program/hosts/findings.ts";
import { checkTakeover, type TakeoverHost } from "../../program/hosts/takeover/checkTakeover.ts";
import { readHostConfig } from "../../program/hosts/takeover/hostConfig.ts";

/** Reports the HAProxy and keepalived rules on existing load balancers that the first deployment would drop. */
export async function inspectTakeover(
  fleet: SshClient,
  plan: Plan,
  names: readonly string[],
  ownSecrets?: Record<string, string>,
): Promise<HostFinding[]> {
  const findings: HostFinding[] = [];
  const readable: TakeoverHost[] = [];
  for (const name of names) {
    const config = await readHostConfig(fleet, name);
    if (!("error" in config)) readable.push({ name, config });
    else
      findings.push({
        level: "problem",
        host: name,
        what: `has an HAProxy or keepalived configuration that cannot be read: ${config.error}`,
        hint: "Fix this error on the host, and run preflight again.",
      });
  }
  const loss = checkTakeover(plan, readable, ownSecrets);
  if (loss) findings.push({ level: "problem", host: loss.hosts.join(", "), what: loss.message, hint: loss.fix });
  return findings;
}
