import * as pulumi from "@pulumi/pulumi";
import type { Change } from "../core/diff/change";
import type { Role } from "../core/plan/servers";
import type { ConfigFile } from "../core/base/file";
import { bundle } from "../core/render/bundle";
import type { Machine } from "./machines/machine";
import { bring, type Delivery } from "./release";
import { asRoot, ATTEMPTS, copy, limited, onceForAll, remote } from "./remote";
import type { NodeScripts } from "./scripts";

/** What is brought to one machine. */
export interface Push {
  role: Role;
  machine: Machine;
  scripts: NodeScripts;
  files: ConfigFile[];
  secrets: ConfigFile[];
  /** After what, since it was built, it is pushed to. */
  change: Pick<Change, "after" | "othersAfter">;
  /** Who has made the files what they are, for the machine's own notes. */
  signature: string | undefined;
  /** Of the database that founds the cluster, and of the first server of a group. */
  founding?: Founding;
  /** What an application server is to run, where the stack file says it. */
  delivery?: Delivery;
}

export interface Founding {
  /** Of the Command, whichever machine it is that founds. */
  name: string;
  /** Of the scripts on the machine the one that gives leave. */
  script: string;
  /** What exists then. */
  what: string;
  /** It exists, maybe from before Pulumi's state knew of its founding. */
  founded: boolean;
}

/**
 * Brings scripts, secrets and configuration to a machine, in this order, and returns the last step: whoever depends on it
 * waits until the machine has proved that it serves.
 *
 * Secrets have a Command of their own, because one secret part of a stdin hides the whole from a preview.
 *
 * @param name the machine's id
 */
export function push(
  name: string,
  args: Push,
  opts: { parent: pulumi.Resource },
  gate: pulumi.Input<pulumi.Resource[]>,
): pulumi.Resource {
  return preparePush(name, args, opts, gate).pushConfig([]);
}

export interface PreparedPush {
  /** The steps that precede any push of the configuration. */
  prerequisites: pulumi.Resource[];
  /** Declares the last step, which also waits for `gate`. */
  pushConfig: (gate: pulumi.Resource[]) => pulumi.Resource;
}

/** Declares all steps of {@link push} except the last. */
export function preparePush(
  name: string,
  args: Push,
  opts: { parent: pulumi.Resource },
  gate: pulumi.Input<pulumi.Resource[]>,
): PreparedPush {
  const root = asRoot(args.machine.door);
  const { after, othersAfter } = args.change;
  const scripts = bringScripts(name, args, opts, gate);
  const adoption = adopt(name, args, { ...opts, dependsOn: [scripts] });
  const ready = adoption ? [scripts, adoption] : [scripts];
  const secrets = remote(
    `${name}-secrets`,
    {
      script: `${root}${pushCommand(args.role, "secrets")}${afterwards(othersAfter.secrets[name])}`,
      stdin: pulumi.secret(bundle(args.secrets)),
      logging: "none",
    },
    args.machine,
    { ...opts, dependsOn: ready, additionalSecretOutputs: ["stdout", "stderr"] },
  );
  const founding = args.founding && found(args.machine, args.founding, { ...opts, dependsOn: ready });
  const release = args.delivery && bring(name, args.delivery, args.machine, { ...opts, dependsOn: ready });
  const prerequisites = [secrets, founding, release].filter((each) => each !== undefined);
  const pushConfig = (others: pulumi.Resource[]): pulumi.Resource =>
    remote(
      `${name}-config`,
      {
        script: `${root}${pushCommand(args.role, "files", args.signature)}${afterwards(after[name])}`,
        stdin: args.scripts.abridged(bundle(args.files)),
        attempts: ATTEMPTS.booting,
      },
      args.machine,
      { ...opts, dependsOn: [...prerequisites, ...others] },
    );
  return { prerequisites, pushConfig };
}

/** In the login user's home. */
const COPIED = ".ha-cluster-scripts";

/** The state has a hash of what is copied; the Command that has it take its place names the version. */
function bringScripts(
  name: string,
  args: Push,
  opts: { parent: pulumi.Resource },
  gate: pulumi.Input<pulumi.Resource[]>,
): pulumi.Resource {
  const { door } = args.machine;
  // Whoever reads the state learns who can log in: connections are encrypted there. It stands last, where earlier releases look
  // for it, too. See core/diff/parseServer.ts.
  const words = `${afterwards(args.change.othersAfter.scripts[name])} # as ${door.login ?? door.user}`;
  const source = args.scripts.file(words);
  const copied = copy(`${name}-copy`, { source, to: COPIED }, args.machine, { ...opts, dependsOn: gate });
  const install = `${limited(`sh ${COPIED}`)} ${args.role} ${args.scripts.version}${words}`;
  const script = `${asRoot(door)}${install}`;
  const run = { script, attempts: ATTEMPTS.booting };
  return remote(`${name}-scripts`, run, args.machine, { ...opts, dependsOn: [copied] });
}

/**
 * Gives one machine leave to found the cluster of databases, or to serve the sample, in the first build and never again: the state knows that
 * it was given, and once one of them was pushed to, neither another machine nor any other change of inputs has it run anew. A founder that is made
 * anew joins like the others: it does not start an empty cluster that those would give their data up for, nor serve the sample beside their release.
 */
function found(
  machine: Machine,
  { name, script, what, founded }: Founding,
  opts: pulumi.CustomResourceOptions,
): pulumi.Resource {
  return onceForAll(name, { script: `/opt/ha-cluster/${script}`, what, done: founded }, machine, opts);
}

/**
 * Has a host that somebody else built keep what it has before anything is replaced, and go back to it when the stack is
 * destroyed. It is never replaced itself, as that would be a farewell too.
 */
function adopt(name: string, args: Push, opts: pulumi.CustomResourceOptions): pulumi.Resource | undefined {
  const { adoption, door } = args.machine;
  if (adoption === undefined) return undefined;
  const root = asRoot(door);
  const script = `${root}${limited("/opt/ha-cluster/adopt.sh")}${afterwards(args.change.othersAfter.adoption[name])}`;
  // A farewell that was interrupted at its very end has removed the script already.
  const leave = `[ ! -e /opt/ha-cluster/leave.sh ] || ${root}${limited("/opt/ha-cluster/leave.sh")}`;
  return remote(`${name}-adoption`, { script, stdin: adoption, leave }, args.machine, opts);
}

/** Who has said farewell, say, has to prove anew that it serves, also if it was not stopped after all. */
function afterwards(words: string | undefined): string {
  return words === undefined ? "" : ` # after: ${words}`;
}

export function pushCommand(role: Role, what: "files" | "secrets", signature?: string): string {
  const words = [role, what, ...(signature === undefined ? [] : [signature])];
  return limited(`/opt/ha-cluster/push.sh ${words.join(" ")}`);
}
