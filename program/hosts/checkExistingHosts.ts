import { canRotateVrrpPassword } from "../../core/tiers/balancer/diff/vrrpChanges.ts";
import type { Deployed } from "../../core/state/deployed.ts";
import type { Problem } from "../../core/config/problems.ts";
import { formatNameList } from "../../core/config/schema/messages.ts";
import type { Secrets } from "../../core/config/spec.ts";
import { SshClient } from "../../clients/ssh/sshClient.ts";
import { type Plan, listServers } from "../../core/plan/plan.ts";
import { getPlannedSshAccess } from "./existing.ts";
import { SFTP_UNAVAILABLE_MESSAGE } from "./findings.ts";
import { checkTakeover, type TakeoverHost } from "./takeover/checkTakeover.ts";
import { type HostConfig, readHostConfig } from "./takeover/hostConfig.ts";
import { VRRP_PASSWORD_FILE } from "../../core/tiers/balancer/render/keepalived.ts";
import { DerivedSecrets } from "../../core/secrets/derive.ts";

/** Settings read over SSH from an existing host. The settings are missing if the host is unreachable. */
export interface ExistingHostFacts {
  name: string;
  refusesSftp: boolean;
  vrrpPassword?: string;
  /** A load balancer's hand-written HAProxy and keepalived configuration, or the error from reading it. */
  config?: HostConfig | { error: string };
}

/** Reads the settings of all existing hosts over SSH, in parallel. Changes nothing. */
export async function inspectExistingHosts(plan: Plan, secrets: Secrets): Promise<ExistingHostFacts[]> {
  await using fleet = new SshClient(getPlannedSshAccess(plan, secrets));
  try {
    return await Promise.all(
      listServers(plan).map(async ({ hostname: name, role }) => {
        const [refusesSftp, { stdout }] = await Promise.all([
          fleet.refusesSftp(name),
          fleet.run(name, `cat ${VRRP_PASSWORD_FILE}`, { seconds: 30 }),
        ]);
        const [, vrrpPassword] = /auth_pass (\S+)/.exec(stdout) ?? [];
        const config = role === "load-balancer" ? await readHostConfig(fleet, name) : undefined;
        return { name, refusesSftp, ...(vrrpPassword !== undefined && { vrrpPassword }), ...(config && { config }) };
      }),
    );
  } catch (error) {
    // The ssh command is required only to read a host's hand-written configuration. Pulumi has its own SSH client.
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    const config = { error: "the ssh command is not installed on this machine" };
    return plan.loadBalancers.map(({ hostname: name }) => ({ name, refusesSftp: false, config }));
  }
}

/** Returns the problems that prevent deploying the configuration to the existing hosts. */
export function checkExistingHosts(
  facts: readonly ExistingHostFacts[],
  plan: Plan,
  secrets: Secrets,
  deployed: Deployed,
): Problem[] {
  const wanted = secrets.vrrpPassword ?? DerivedSecrets.of(secrets, plan).vrrpPassword();
  const mismatched = facts.filter(({ vrrpPassword: actual }) => actual !== undefined && actual !== wanted);
  const withoutSftp = facts.filter(({ refusesSftp }) => refusesSftp).map(({ name }) => name);
  const isApp = (name: string): boolean => plan.appServers.some(({ hostname }) => hostname === name);
  const withoutSftpByPath = {
    "machines.loadBalancers": withoutSftp.filter((name) => !isApp(name)),
    appServers: withoutSftp.filter(isApp),
  };
  return [
    ...findTakeoverProblems(facts, plan, secrets, deployed),
    ...Object.entries(withoutSftpByPath).flatMap(([path, names]) =>
      names.length === 0
        ? []
        : [
            {
              path,
              cause: `${formatNameList(names)}: ${SFTP_UNAVAILABLE_MESSAGE.cause}`,
              hint: SFTP_UNAVAILABLE_MESSAGE.hint,
            },
          ],
    ),
    ...(mismatched.length === 0 || secrets.ownConfig || canRotateVrrpPassword(plan, deployed)
      ? []
      : [
          {
            path: "vrrp.password",
            cause: `differs from the password on ${formatNameList(mismatched.map(({ name }) => name))}. All VRRP instances use it, so during the rollout the load balancers would ignore each other and two would hold the VIPs`,
            hint: "first change the VRRP password on all hosts at the same time; see docs/existing-hosts.md",
          },
        ]),
  ];
}

/**
 * Refuses to replace a host's hand-written HAProxy and keepalived configuration if rules would be lost, or if that
 * configuration cannot be read.
 */
function findTakeoverProblems(
  hosts: readonly ExistingHostFacts[],
  plan: Plan,
  secrets: Secrets,
  deployed: Deployed,
): Problem[] {
  const problems: Problem[] = [];
  const readable: TakeoverHost[] = [];
  for (const { id, hostname: name, datacenter } of plan.loadBalancers) {
    const config = hosts.find((host) => host.name === name)?.config;
    if (config === undefined) continue;
    if (!("error" in config)) readable.push({ name, config });
    else if (deployed.configs[id] === undefined)
      problems.push({
        path: `machines.loadBalancers.${datacenter}`,
        cause: `Cannot read the HAProxy and keepalived configuration of ${name} before the takeover: ${config.error}`,
        hint: "Check the host's address, user and hostKey, and that the user may run sudo. `ha-cluster preflight` tests the login.",
      });
  }
  const loss = checkTakeover(plan, readable, secrets.ownConfig);
  if (loss)
    problems.push({
      path: "machines.acceptLostRules",
      cause: `${loss.hosts.join(", ")} ${loss.message}`,
      hint: loss.fix,
    });
  return problems;
}
