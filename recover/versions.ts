import type { Deployed, Versions } from "../change/deployed";
import { loginOf, userAndKeys } from "../change/logins";
import { rooted } from "../change/roots";
import { standingOf } from "../change/standing";
import type { Fleet } from "../operate/fleet";
import type { Stack } from "../operate/stack";
import { databaseOf } from "../tiers/database/cluster";
import { accountOf } from "../tiers/database/engines";
import { load } from "../plan/load";
import type { Plan } from "../plan/plan";
import { markOf, type Version, versionOf } from "../plan/versions";
import { appServerSecretFiles } from "../render/files";
import { PASSWORD_FILE, renderVrrpPassword } from "../render/keepalived";
import { DerivedSecrets } from "../secrets/derive";
import { deployed as machinesOf, type DeployedMachine, fleetOf } from "../operate/state/deployed";
import { COMMAND, nameOf } from "../operate/state/resources";
import type { Deployment, Resource } from "./state";
import { deployed } from "../change/read";

/*
 * A state that was put back may be from before a secret was turned over: the program would come by a key that nobody lets in any
 * more. All versions follow from the root secret, so that servers can be asked which they have.
 */

/** Versions that are looked for beside those that state and stack file name. */
const MOST = 20;

/** sshd lets nobody try more than six (MaxAuthTries). */
const TRIED = 5;

/** What one server has: who got in, and the files in which its secrets stand. */
export interface Answer {
  user: string;
  text: string;
}

/** What the state is to say of servers. */
export interface Learnt {
  /** Who can log in, as change/logins.ts has it; by id, of those of which the state says otherwise. */
  logins: Record<string, string>;
  versions: Versions;
}

export interface Asked {
  /** With what servers have; absent where the state says so already. */
  deployment?: Deployment;
  /** Whether load balancers are there, and let this program in by no key that was tried. */
  lockedOut: boolean;
}

/** Has every server say which versions of its secrets it has. Nothing is changed there. */
export async function askForVersions(
  stack: Stack,
  deployment: Deployment,
  say: (line: string) => void,
): Promise<Asked> {
  const { resources = [] } = deployment;
  const all = machinesOf(resources);
  const machines = all.machines.filter(({ name }) => all.reach.ssh[name] !== undefined);
  if (machines.length === 0) return { lockedOut: false };
  const standing = deployed(resources);
  const loaded = load(await stack.config(), stack.options.name, new Date(), standingOf(standing));
  if (!loaded.plan) return { lockedOut: false };

  const plan = rooted(loaded.plan, loaded.secrets, standing);
  const secrets = DerivedSecrets.of(loaded.secrets, plan);
  const keys = likely(plan.secretVersions.sshKey, standing.rollout.versions?.sshKey).slice(0, TRIED);
  const answers = new Map<string, Answer>();
  const refused = new Set<string>();
  const [sshPrivateKey = "", ...others] = keys.map((version) => secrets.clientKey(version).privateKey);
  // As whom the state says; then as the stack file's, which may have come with the key.
  for (const as of ["$&", `${plan.sshUser}@`]) {
    const ssh = Object.fromEntries(
      Object.entries(all.reach.ssh).map(([name, way]) => [name, way.replaceAll(/[^\s@]+@/g, as)] as const),
    );
    const fleet = fleetOf({ ...all, reach: { ...all.reach, ssh, sshPrivateKey } }, { keys: others });
    try {
      const missing = machines.filter(({ id }) => !answers.has(id));
      for (const { id, name, text } of await ask(fleet, missing, refused))
        answers.set(id, { user: /([^\s@]+)@\S+$/.exec(ssh[name]!)![1]!, text });
    } finally {
      await fleet.close();
    }
  }
  const balancers = machines.filter(({ role }) => role === "load-balancer").map(({ id }) => id);
  const lockedOut = refused.size > 0 && !balancers.some((id) => answers.has(id));
  if (lockedOut)
    say(
      `${[...refused].join(", ")}: this program is let in by none of its keys ${keys.join(", ")}. Write the number that servers have into secretVersions.sshKey of the stack file, and run this again`,
    );
  const learnt = learntFrom(standing, plan, secrets, answers);
  if (!learnt) return { lockedOut };
  const { sshKey, databasePassword, vrrpPassword } = learnt.versions;
  say(
    `secrets were turned over since: servers have the program's key ${sshKey.join(" and ")}, the databases' password ${databasePassword.join(" and ")}, the VRRP password ${vrrpPassword.join(" and ")}; the state gets that, and the next run pushes to everybody`,
  );
  return { deployment: withLearnt(deployment, learnt), lockedOut };
}

/** @param refused gets the names of load balancers that are there and let nobody in by these keys */
async function ask(
  fleet: Fleet,
  machines: readonly DeployedMachine[],
  refused: Set<string>,
): Promise<{ id: string; name: string; text: string }[]> {
  const said: { id: string; name: string; text: string }[] = [];
  const files = [...appServerSecretFiles(undefined), { path: PASSWORD_FILE }].map(({ path }) => path);
  const script = `home=$(getent passwd "\${SUDO_USER:-root}" | cut -d : -f 6)
cat "$home/.ssh/authorized_keys" ${files.join(" ")} 2>/dev/null || :`;
  const balancers = machines.filter(({ role }) => role === "load-balancer");
  await Promise.all(
    balancers.map(async ({ id, name }) => {
      const { code, stdout, stderr } = await fleet.run(name, script);
      if (code === 0) said.push({ id, name, text: stdout });
      else if (stderr.includes("Permission denied")) refused.add(name);
    }),
  );
  const reached = said.map(({ name }) => name);
  const [by] = reached;
  if (by === undefined) return said;
  await Promise.all(
    machines
      .filter((each) => !balancers.includes(each))
      .map(async ({ id, name }) => {
        const { code, stdout } = await fleet.run(name, script, reached.includes(fleet.jump(name) ?? "") ? {} : { by });
        if (code === 0) said.push({ id, name, text: stdout });
      }),
  );
  return said;
}

/** In the order in which they are likely. */
function likely(wanted: Version, known: readonly Version[] = [1]): Version[] {
  const mark = markOf(wanted);
  // Those of another root secret can be made of nothing that the stack file has.
  const makeable = known.filter((version) => markOf(version) === mark);
  return [...new Set([wanted, ...makeable, ...Array.from({ length: MOST }, (_, index) => versionOf(index + 1, mark))])];
}

/**
 * What servers have and the state doesn't know; undefined where there is nothing of that kind.
 *
 * @param answers by id; of who gave none, nothing is learnt
 */
export function learntFrom(
  { servers, rollout }: Pick<Deployed, "servers" | "rollout">,
  plan: Pick<Plan, "secretVersions" | "database">,
  secrets: DerivedSecrets,
  answers: ReadonlyMap<string, Answer>,
): Learnt | undefined {
  const database = databaseOf(plan);
  const texts: Partial<Record<keyof Versions, (version: Version) => string>> = {
    sshKey: (version) => secrets.clientKey(version).publicKey.split(" ")[1]!,
    databasePassword: (version) =>
      appServerSecretFiles(accountOf(database, secrets.databasePassword(database.user, version)))[0]!.text,
    vrrpPassword: (version) => renderVrrpPassword(secrets.vrrpPassword(version)),
  };
  const all = [...answers.values()].map(({ text }) => text).join("\n");
  const had = (kind: keyof Versions): { version: Version; text: string }[] =>
    likely(plan.secretVersions[kind], rollout.versions?.[kind]).flatMap((version) => {
      const text = texts[kind]?.(version);
      return text !== undefined && all.includes(text) ? [{ version, text }] : [];
    });
  const kinds = Object.keys(plan.secretVersions) as (keyof Versions)[];
  const found = kinds.map((kind) => {
    const [known, now] = [rollout.versions?.[kind] ?? [1], had(kind).map(({ version }) => version)];
    return { kind, known, now, isNew: now.some((version) => !known.includes(version)) };
  });
  const versions = Object.fromEntries(
    found.map(({ kind, known, now, isNew }) => [kind, isNew ? now : known]),
  ) as Versions;
  const clientKeys = had("sshKey");
  const logins = Object.fromEntries(
    servers.flatMap(({ id, user: login }): [string, string][] => {
      const answer = answers.get(id);
      const keys = clientKeys.filter(({ text }) => answer?.text.includes(text)).map(({ version }) => version);
      if (!answer || keys.length === 0) return [];
      const said = login === undefined ? undefined : userAndKeys(login);
      if (said?.user === answer.user && keys.includes(said.sshKey)) return [];
      const { hostKeys } = said ?? plan.secretVersions;
      const secretVersions = { ...plan.secretVersions, sshKey: keys[0]!, hostKeys };
      return [[id, loginOf({ sshUser: answer.user, secretVersions })]];
    }),
  );
  return found.some(({ isNew }) => isNew) || Object.keys(logins).length > 0 ? { logins, versions } : undefined;
}

/**
 * The deployment as if the last run had been one that turned these over and was cut: nobody knows what else has changed since, and
 * the next one pushes to everybody.
 */
export function withLearnt(deployment: Deployment, { logins, versions }: Learnt): Deployment {
  const { resources = [] } = deployment;
  const cluster = resources.find(({ type }) => type === "ha-cluster:index:Cluster");
  const begun = { number: 0, left: {}, steps: [], made: [], ...(cluster?.outputs?.["rollout"] as object | undefined) };
  const changed = (each: Resource): Resource => {
    if (each === cluster) return { ...each, outputs: { ...each.outputs, rollout: { ...begun, versions } } };
    if (each.type === "ha-cluster:index:Protection")
      return { ...each, outputs: { ...each.outputs, rollout: begun.number - 1 } };
    const login = each.type === COMMAND ? logins[/^(.+)-scripts$/.exec(nameOf(each.urn))?.[1] ?? ""] : undefined;
    if (login === undefined) return each;
    const create = String(each.inputs?.["create"]).replace(/(?: # as \S+)?$/, ` # as ${login}`);
    return { ...each, inputs: { ...each.inputs, create } };
  };
  return { ...deployment, resources: resources.map(changed) };
}
