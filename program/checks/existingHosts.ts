import { hearEachOther } from "../../core/diff/checks/secrets";
import type { Deployed } from "../../core/diff/deployed";
import type { Problem } from "../../core/config/problems";
import { listNames } from "../../core/config/schema/messages";
import type { Secrets } from "../../core/config/spec";
import { Fleet } from "../../clients/ssh/fleet";
import { type Plan, serversOf } from "../../core/plan/plan";
import { reachOf } from "../hosts/existing";
import { NO_SFTP } from "../hosts/findings";
import { checkTakeover, type TakeoverHost } from "../hosts/takeover/checkTakeover";
import { type HostConfig, readHostConfig } from "../hosts/takeover/hostConfig";
import { PASSWORD_FILE } from "../../core/render/keepalived";
import { DerivedSecrets } from "../../core/secrets/derive";

/** What a host that somebody else built says of itself; nothing where it can't be asked, which its push will tell. */
export interface Said {
  name: string;
  refusesFiles: boolean;
  vrrpPassword?: string;
  /** Of a load balancer: the configuration that a takeover would replace, or why it could not be read. */
  config?: HostConfig | { error: string };
}

/** Asks all hosts at once, and changes nothing there. */
export async function inspectExistingHosts(plan: Plan, secrets: Secrets): Promise<Said[]> {
  const fleet = Fleet.of(reachOf(plan, secrets));
  try {
    return await Promise.all(
      serversOf(plan).map(async ({ hostname: name, role }) => {
        const [refusesFiles, { stdout }] = await Promise.all([
          fleet.refusesFiles(name),
          fleet.run(name, `cat ${PASSWORD_FILE}`, { seconds: 30 }),
        ]);
        const [, vrrpPassword] = /auth_pass (\S+)/.exec(stdout) ?? [];
        const config = role === "load-balancer" ? await readHostConfig(fleet, name) : undefined;
        return { name, refusesFiles, ...(vrrpPassword !== undefined && { vrrpPassword }), ...(config && { config }) };
      }),
    );
  } catch (error) {
    // Only a takeover requires the ssh command. Pulumi has its own SSH client.
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    const config = { error: "the ssh command is not installed on this machine" };
    return plan.loadBalancers.map(({ hostname: name }) => ({ name, refusesFiles: false, config }));
  } finally {
    await fleet.close().catch(() => undefined);
  }
}

/** Why nothing may be pushed to them. */
export function checkExistingHosts(said: readonly Said[], plan: Plan, secrets: Secrets, deployed: Deployed): Problem[] {
  const wanted = secrets.vrrpPassword ?? DerivedSecrets.of(secrets, plan).vrrpPassword();
  const others = said.filter(({ vrrpPassword: has }) => has !== undefined && has !== wanted);
  const deaf = said.filter(({ refusesFiles }) => refusesFiles).map(({ name }) => name);
  const isApp = (name: string): boolean => plan.appServers.some(({ hostname }) => hostname === name);
  const silent = { "machines.loadBalancers": deaf.filter((name) => !isApp(name)), appServers: deaf.filter(isApp) };
  return [
    ...findTakeoverProblems(said, plan, deployed),
    ...Object.entries(silent).flatMap(([path, names]) =>
      names.length === 0 ? [] : [{ path, cause: `${listNames(names)}: ${NO_SFTP.cause}`, mend: NO_SFTP.mend }],
    ),
    ...(others.length === 0 || hearEachOther(plan, deployed)
      ? []
      : [
          {
            path: "vrrp.password",
            cause: `is not the one that ${listNames(others.map(({ name }) => name))} ${others.length === 1 ? "has" : "have"}: half-way through load balancers would not hear each other, as all instances have it, and two would have the VIPs`,
            mend: 'first give it to all hosts in the same moment: docs/turn-over-secrets.md, "Rotate the VRRP password"',
          },
        ]),
  ];
}

/** Refuses a takeover that would drop rules, or whose effect is unknown because a host's configuration cannot be read. */
function findTakeoverProblems(hosts: readonly Said[], plan: Plan, deployed: Deployed): Problem[] {
  const problems: Problem[] = [];
  const readable: TakeoverHost[] = [];
  for (const { id, hostname: name, datacenter } of plan.loadBalancers) {
    const config = hosts.find((host) => host.name === name)?.config;
    if (config === undefined) continue;
    if (!("error" in config)) readable.push({ name, config });
    else if (deployed.bundles[id] === undefined)
      problems.push({
        path: `machines.loadBalancers.${datacenter}`,
        cause: `Cannot read the HAProxy and keepalived configuration of ${name} before the takeover: ${config.error}`,
        mend: "Check the host's address, user and hostKey, and that the user may run sudo. `npm run preflight` tests the login.",
      });
  }
  const loss = checkTakeover(plan, readable);
  if (loss)
    problems.push({
      path: "machines.acceptLostRules",
      cause: `${loss.hosts.join(", ")} ${loss.message}`,
      mend: loss.fix,
    });
  return problems;
}
