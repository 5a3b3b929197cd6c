import { HALF_RECOVERED } from "../plan/serverMetadata";
import { groupOfHost } from "../tiers/app/runningRelease";
import type { Pending, Resource } from "./deployed";

export const COMMAND = "command:remote:Command";

/** What was run on machines, by name: a server's id, and what it was. */
export type Commands = ReadonlyMap<string, Resource>;

export function nameOf({ urn }: Resource): string {
  return urn.slice(urn.lastIndexOf("::") + 2);
}

export function input(resource: Resource | undefined, key: string): string {
  const value = resource?.inputs?.[key];
  return typeof value === "string" ? value : "";
}

/** Words that a Command was told beside what it runs; see components/remote.ts. */
export function saidIn(commands: Commands, name: string): string | undefined {
  return / # (.*)$/.exec(input(commands.get(name), "create"))?.[1];
}

/** Version of the scripts that a Command has a machine run; undefined where an earlier release brought them, which had them in the state. */
export function versionIn(create: string): string | undefined {
  return / sh \.ha-cluster-scripts \S+ ([0-9a-f]{12})( |$)/.exec(create)?.[1];
}

/** The same of all that have any, by id. */
export function versionsIn(commands: Commands): Record<string, string | undefined> {
  return Object.fromEntries(
    [...commands].flatMap(([name, command]) =>
      name.endsWith("-scripts") ? [[name.slice(0, -"-scripts".length), versionIn(input(command, "create"))]] : [],
    ),
  );
}

export function knowsFarewell(scripts: Resource | undefined): boolean {
  return versionIn(input(scripts, "create")) !== undefined || input(scripts, "stdin").includes("farewell.sh");
}

/**
 * Texts that Commands of a kind carried, by server id.
 *
 * @param whole completes a bundle; see core/render/bundle.ts
 */
export function bundlesIn(commands: Commands, what: string, whole: (text: string) => string): Record<string, string> {
  return Object.fromEntries(
    [...commands].flatMap(([name, { inputs }]) =>
      name.endsWith(`-${what}`) && typeof inputs?.["stdin"] === "string"
        ? [[name.slice(0, -what.length - 1), whole(inputs["stdin"])]]
        : [],
    ),
  );
}

/** Who has made the configuration that each server was pushed, by its id. */
export function signedIn(commands: Commands): Record<string, string> {
  return Object.fromEntries(
    [...commands].flatMap(([name, command]) => {
      const [, id] = /^(.+)-config$/.exec(name) ?? [];
      const [, signature] = /push\.sh \S+ files ([^\s#]\S*)/.exec(input(command, "create")) ?? [];
      return id === undefined || signature === undefined ? [] : [[id, signature]];
    }),
  );
}

/** The release that each application server was brought, by its id; see components/release.ts. */
export function broughtIn(commands: Commands): Record<string, string> {
  return Object.fromEntries(
    [...commands].flatMap(([name, command]): [string, string][] => {
      const [, id] = /^(.+)-release$/.exec(name) ?? [];
      const [, release] = /bring-release\.sh (\S+) /.exec(input(command, "create")) ?? [];
      const failed = (command.initErrors ?? []).length > 0;
      return id === undefined || release === undefined || failed ? [] : [[id, `releases/${release}`]];
    }),
  );
}

/** The machines that these were, by Nova's ids; of hosts that somebody else built by their keys. */
export function machinesIn(commands: Commands, what: string): Record<string, string> {
  return Object.fromEntries(
    [...commands].flatMap(([name, { inputs }]) => {
      const [machine] = (inputs?.["triggers"] ?? []) as unknown[];
      return name.endsWith(`-${what}`) && typeof machine === "string"
        ? [[name.slice(0, -what.length - 1), machine]]
        : [];
    }),
  );
}

/** After what they did, by the ids of all that ran one; see pushTriggers.ts. */
export function afterIn(commands: Commands, what: string): Record<string, string | undefined> {
  return Object.fromEntries(
    [...commands].flatMap(([name, command]) =>
      name.endsWith(`-${what}`)
        ? [[name.slice(0, -what.length - 1), / # after: (.*?)(?: # as \S+)?$/.exec(input(command, "create"))?.[1]]]
        : [],
    ),
  );
}

/** What was to be created is pending until a refresh, also once it is there. */
export function cutIn(pending: readonly Pending[], commands: Commands): Map<string, Resource> {
  const cut = pending.filter(
    ({ type, resource }) => resource.type === COMMAND && (type !== "creating" || !commands.has(nameOf(resource))),
  );
  return new Map(cut.map(({ resource }) => [nameOf(resource), resource]));
}

/** Of a server `GROUP-DATACENTER-N` what was pushed names the datacenter, of a host `GROUP-HOSTNAME` its name; all may have hyphens. */
export function foundedGroups(commands: Commands): string[] {
  const groups = [...commands.values()].flatMap((each) => {
    if (!each.urn.includes("$ha-cluster:index:AppServer$")) return [];
    const host = groupOfHost(nameOf(each).replace(/-config$/, ""), input(each, "stdin"));
    if (host !== undefined) return [host];
    const [, datacenter] = /^DATACENTER=(.+)$/m.exec(input(each, "stdin")) ?? [];
    const id = /^(.+)-\d+-config$/.exec(nameOf(each))?.[1];
    return datacenter !== undefined && id?.endsWith(`-${datacenter}`) ? [id.slice(0, -datacenter.length - 1)] : [];
  });
  return [...new Set(groups)].sort();
}

/** Whether a database was ever pushed to. */
export function isFounded(commands: Commands): boolean {
  return [...commands.values()].some(
    ({ urn }) => urn.includes("$ha-cluster:index:DatabaseServer$") && urn.endsWith("-config"),
  );
}

/**
 * What the cloud was asked to create by a run that was cut, and what was taken into the state and never read from the cloud
 * since. What a later run has created all the same is pending until a refresh.
 */
export function begunIn(pending: readonly Pending[], resources: readonly Resource[]): string[] {
  const live = resources.filter((each) => each.delete !== true && each.pendingReplacement !== true);
  const there = new Set(live.map(({ urn }) => urn));
  const asked = pending
    .filter(({ type, resource }) => type === "creating" && resource.type.startsWith("openstack:"))
    .map(({ resource }) => resource)
    .filter(({ urn }) => !there.has(urn));
  const half = live.filter(({ initErrors = [] }) => initErrors.includes(HALF_RECOVERED));
  return [...new Set([...asked, ...half].map(nameOf))].sort();
}

/** The provider says it last, after which resource it is and how many errors there were. */
export function reason(error: string): string {
  const [, last = error] = /^[^]*^\s*\* (.+)$/m.exec(error) ?? [];
  return last.trim();
}
