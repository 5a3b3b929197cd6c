import { hearEachOther } from "../../change/checks/secrets";
import type { Deployed } from "../../change/deployed";
import type { Problem } from "../../config/problems";
import { listNames } from "../../config/shape/words";
import type { Secrets } from "../../config/spec";
import { Fleet } from "../../operate/fleet";
import { type Plan, serversOf } from "../../plan/plan";
import { reachOf } from "../../preflight/existing";
import { NO_SFTP } from "../../preflight/host";
import { PASSWORD_FILE } from "../../render/keepalived";
import { DerivedSecrets } from "../../secrets/derive";

/** What a host that somebody else built says of itself; nothing where it can't be asked, which its push will tell. */
export interface Said {
  name: string;
  refusesFiles: boolean;
  vrrpPassword?: string;
}

/** Asks all hosts at once, and changes nothing there. */
export async function askHosts(plan: Plan, secrets: Secrets): Promise<Said[]> {
  const fleet = Fleet.of(reachOf(plan, secrets));
  try {
    return await Promise.all(
      serversOf(plan).map(async ({ hostname: name }) => {
        const [refusesFiles, { stdout }] = await Promise.all([
          fleet.refusesFiles(name),
          fleet.run(name, `cat ${PASSWORD_FILE}`, { seconds: 30 }),
        ]);
        const [, vrrpPassword] = /auth_pass (\S+)/.exec(stdout) ?? [];
        return { name, refusesFiles, ...(vrrpPassword !== undefined && { vrrpPassword }) };
      }),
    );
  } catch (error) {
    // Pulumi itself needs no ssh where it runs.
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    return [];
  } finally {
    await fleet.close().catch(() => undefined);
  }
}

/** Why nothing may be pushed to them. */
export function objectionsOf(said: readonly Said[], plan: Plan, secrets: Secrets, deployed: Deployed): Problem[] {
  const wanted = secrets.vrrpPassword ?? DerivedSecrets.of(secrets, plan).vrrpPassword();
  const others = said.filter(({ vrrpPassword: has }) => has !== undefined && has !== wanted);
  const deaf = said.filter(({ refusesFiles }) => refusesFiles).map(({ name }) => name);
  const isApp = (name: string): boolean => plan.appServers.some(({ hostname }) => hostname === name);
  const silent = { "machines.loadBalancers": deaf.filter((name) => !isApp(name)), appServers: deaf.filter(isApp) };
  return [
    ...Object.entries(silent).flatMap(([path, names]) =>
      names.length === 0 ? [] : [{ path, cause: `${listNames(names)}: ${NO_SFTP.cause}`, mend: NO_SFTP.mend }],
    ),
    ...(others.length === 0 || hearEachOther(plan, deployed)
      ? []
      : [
          {
            path: "vrrp.password",
            cause: `is not the one that ${listNames(others.map(({ name }) => name))} ${others.length === 1 ? "has" : "have"}: half-way through load balancers would not hear each other, as all instances have it, and two would have the VIPs`,
            mend: 'first give it to all hosts in the same moment: docs/turn-over-secrets.md, "Another VRRP password"',
          },
        ]),
  ];
}
