import type { Deployed, ActiveSecretVersions } from "../../core/state/deployed.ts";
import { withSecretVersions } from "../../core/diff/rootSecret.ts";
import { deployedLayout } from "../../core/diff/deployedLayout.ts";
import type { SshClient } from "../../clients/ssh/sshClient.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { requireDatabaseCluster } from "../../core/tiers/database/cluster.ts";
import { listGroupAccountNames } from "../../core/tiers/database/users/groupAccounts.ts";
import { readStackConfig } from "../../clients/pulumi/stackConfig.ts";
import { validateAndPlan } from "../../core/plan/load.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { rootSecretFingerprintOf, type SecretVersion, formatSecretVersion } from "../../core/plan/versions.ts";
import { APP_DATABASE_CREDENTIALS_FILE } from "../../core/tiers/app/render/environment.ts";
import { VRRP_PASSWORD_FILE, renderVrrpPassword } from "../../core/tiers/balancer/render/keepalived.ts";
import { DerivedSecrets } from "../../core/secrets/derive.ts";
import {
  parseDeployedCluster as machinesOf,
  type DeployedMachine,
  openSshToDeployedServers,
} from "../../clients/pulumi/deployed.ts";
import type { ExportedDeployment } from "../../core/state/resources.ts";
import { formatSshUserAndKeyVersions, parseSshUserAndKeyVersions } from "../../core/state/login.ts";
import {
  type DetectedSecretVersions,
  recordDetectedSecretVersions,
} from "../../core/state/recordDetectedSecretVersions.ts";

/*
 * A restored state may predate a secret rotation, so ha-cluster would use an SSH key that servers no longer accept.
 * Every version can be derived from the root secret, so the versions in use can be detected on the servers.
 */

/** The highest secret version to look for on servers, apart from the versions in the Pulumi state and stack file. */
const MAX_SEARCHED_SECRET_VERSION = 20;

/** sshd allows at most six authentication attempts by default (MaxAuthTries). */
const MAX_SSH_KEY_ATTEMPTS = 5;

/** The user that could log in to a server, and the concatenated contents of its files that hold secrets. */
export interface ServerSecretFiles {
  user: string;
  text: string;
}

export interface SecretVersionDetectionResult {
  /** The Pulumi state, updated with the secret versions found on the servers. Absent if no update is needed. */
  deployment?: ExportedDeployment;
  /** Whether load balancers are reachable, but none accepted any of the SSH keys that were tried. */
  lockedOut: boolean;
}

/** Detects which versions of the rotatable SSH key and passwords each server has. Changes nothing on the servers. */
export async function readSecretVersionsFromServers(
  stack: Stack,
  deployment: ExportedDeployment,
  log: (line: string) => void,
): Promise<SecretVersionDetectionResult> {
  const { resources = [] } = deployment;
  const all = machinesOf(resources);
  const machines = all.machines.filter(({ name }) => all.sshAccess.ssh[name] !== undefined);
  if (machines.length === 0) return { lockedOut: false };
  const loaded = validateAndPlan(
    await readStackConfig(stack, all),
    stack.options.name,
    new Date(),
    deployedLayout(all),
  );
  if (!loaded.plan) return { lockedOut: false };

  const plan = withSecretVersions(loaded.plan, loaded.secrets, all);
  const secrets = DerivedSecrets.of(loaded.secrets, plan);
  const keys = listCandidateSecretVersions(plan.secretVersions.sshKey, all.rollout.versions?.sshKey).slice(
    0,
    MAX_SSH_KEY_ATTEMPTS,
  );
  const answers = new Map<string, ServerSecretFiles>();
  const refused = new Set<string>();
  const [sshPrivateKey = "", ...otherKeys] = keys.map((version) => secrets.clientKey(version).privateKey);
  // Try the SSH user from the state first, then the one from the stack file, which may have changed with the key.
  for (const userReplacement of ["$&", `${plan.sshUser}@`]) {
    const ssh = Object.fromEntries(
      Object.entries(all.sshAccess.ssh).map(
        ([name, route]) => [name, route.replaceAll(/[^\s@]+@/g, userReplacement)] as const,
      ),
    );
    await using fleet = openSshToDeployedServers(
      { ...all, sshAccess: { ...all.sshAccess, ssh, sshPrivateKey } },
      { keys: otherKeys },
    );
    const missing = machines.filter(({ id }) => !answers.has(id));
    for (const { id, name, text } of await readServerSecretFiles(fleet, missing, refused))
      answers.set(id, { user: /([^\s@]+)@\S+$/.exec(ssh[name]!)![1]!, text });
  }
  const balancers = machines.filter(({ role }) => role === "load-balancer").map(({ id }) => id);
  const lockedOut = refused.size > 0 && !balancers.some((id) => answers.has(id));
  if (lockedOut)
    log(
      `${[...refused].join(", ")}: SSH key versions ${keys.join(", ")} were all rejected. Set secretVersions.sshKey in the stack file to the version that the servers have, then rerun this command.`,
    );
  const detected = detectSecretVersions(all, plan, secrets, answers);
  if (!detected) return { lockedOut };
  const { sshKey, databasePassword, vrrpPassword } = detected.versions;
  log(
    `Secrets were rotated after this state was saved. The servers have SSH key version ${sshKey.join(" and ")}, database password version ${databasePassword.join(" and ")} and VRRP password version ${vrrpPassword.join(" and ")}. Updating the state. The next \`pulumi up\` reconfigures every server.`,
  );
  return { deployment: recordDetectedSecretVersions(deployment, detected), lockedOut };
}

/** Reads the secret files of each reachable server. Adds load balancers that reject the SSH keys to `refused`. */
async function readServerSecretFiles(
  fleet: SshClient,
  machines: readonly DeployedMachine[],
  refused: Set<string>,
): Promise<{ id: string; name: string; text: string }[]> {
  const result: { id: string; name: string; text: string }[] = [];
  const files = [APP_DATABASE_CREDENTIALS_FILE, VRRP_PASSWORD_FILE];
  const script = `home=$(getent passwd "\${SUDO_USER:-root}" | cut -d : -f 6)
cat "$home/.ssh/authorized_keys" ${files.join(" ")} 2>/dev/null || :`;
  const balancers = machines.filter(({ role }) => role === "load-balancer");
  const read = async ({ id, name, role }: DeployedMachine): Promise<void> => {
    const { code, stdout, stderr } = await fleet.run(name, script, { triesAllJumpHosts: true });
    if (code === 0) result.push({ id, name, text: stdout });
    else if (role === "load-balancer" && stderr.includes("Permission denied")) refused.add(name);
  };
  await Promise.all(balancers.map(read));
  if (result.length > 0) await Promise.all(machines.filter((each) => !balancers.includes(each)).map(read));
  return result;
}

/** Lists the versions of a secret to try, most likely first. */
function listCandidateSecretVersions(wanted: SecretVersion, known: readonly SecretVersion[] = [1]): SecretVersion[] {
  const mark = rootSecretFingerprintOf(wanted);
  // Skip secret versions from a different `rootSecret`, because the current stack file cannot derive them.
  const derivable = known.filter((version) => rootSecretFingerprintOf(version) === mark);
  return [
    ...new Set([
      wanted,
      ...derivable,
      ...Array.from({ length: MAX_SEARCHED_SECRET_VERSION }, (_, index) => formatSecretVersion(index + 1, mark)),
    ]),
  ];
}

/**
 * Finds the secret versions and logins that the servers have but the state lacks. Returns undefined if there are none.
 *
 * @param answers the secret files by server ID. Servers without an entry are ignored.
 */
export function detectSecretVersions(
  { servers, rollout }: Pick<Deployed, "servers" | "rollout">,
  plan: Pick<Plan, "secretVersions" | "database">,
  secrets: DerivedSecrets,
  answers: ReadonlyMap<string, ServerSecretFiles>,
): DetectedSecretVersions | undefined {
  const database = requireDatabaseCluster(plan);
  const renderers: Partial<Record<keyof ActiveSecretVersions, (version: SecretVersion) => string[]>> = {
    sshKey: (version) => [secrets.clientKey(version).publicKey.split(" ")[1]!],
    databasePassword: (version) =>
      [database.user, ...listGroupAccountNames(database.access)].map((user) => secrets.databasePassword(user, version)),
    vrrpPassword: (version) => [renderVrrpPassword(secrets.vrrpPassword(version))],
  };
  const all = [...answers.values()].map(({ text }) => text).join("\n");
  const findVersions = (kind: keyof ActiveSecretVersions): { version: SecretVersion; text: string }[] =>
    listCandidateSecretVersions(plan.secretVersions[kind], rollout.versions?.[kind]).flatMap((version) => {
      const text = renderers[kind]?.(version).find((each) => all.includes(each));
      return text === undefined ? [] : [{ version, text }];
    });
  const kinds = Object.keys(plan.secretVersions) as (keyof ActiveSecretVersions)[];
  const found = kinds.map((kind) => {
    const [known, present] = [rollout.versions?.[kind] ?? [1], findVersions(kind).map(({ version }) => version)];
    return { kind, known, now: present, isNew: present.some((version) => !known.includes(version)) };
  });
  const versions = Object.fromEntries(
    found.map(({ kind, known, now: present, isNew }) => [kind, isNew ? present : known]),
  ) as ActiveSecretVersions;
  const clientKeys = findVersions("sshKey");
  const logins = Object.fromEntries(
    servers.flatMap(({ id, user: login }): [string, string][] => {
      const answer = answers.get(id);
      const keys = clientKeys.filter(({ text }) => answer?.text.includes(text)).map(({ version }) => version);
      if (!answer || keys.length === 0) return [];
      const result = login === undefined ? undefined : parseSshUserAndKeyVersions(login);
      if (result?.user === answer.user && keys.includes(result.sshKey)) return [];
      const { hostKeys } = result ?? plan.secretVersions;
      const secretVersions = { ...plan.secretVersions, sshKey: keys[0]!, hostKeys };
      return [[id, formatSshUserAndKeyVersions({ sshUser: answer.user, secretVersions })]];
    }),
  );
  return found.some(({ isNew }) => isNew) || Object.keys(logins).length > 0 ? { logins, versions } : undefined;
}
