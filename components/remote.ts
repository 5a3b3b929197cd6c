import * as command from "@pulumi/command";
import * as pulumi from "@pulumi/pulumi";
import type { Door, Machine } from "./machines/machine";

/** Longer than any step of core/scripts/push/push.sh may take; without it a hung machine would hang `up` for ever. */
const LIMIT_SECONDS = 900;

/** How long a push that was told to stop may take for its way back, which restarts daemons, too. */
const WAY_BACK_SECONDS = 300;

/** What is run when its words are other ones than last time, and for no other reason: what was done before stays as it is. */
export interface Once {
  door: Door;
  words: string;
  due: boolean;
}

export interface Run {
  /** Idempotent: the first time and every change run the same. */
  script: pulumi.Input<string>;
  stdin?: pulumi.Input<string>;
  /** What is run when the resource is deleted. */
  leave?: string;
  attempts?: number;
  logging?: command.types.enums.remote.Logging;
}

/** Runs a script on a machine, and again whenever it or what it reads changes, and on another machine. */
export function remote(
  name: string,
  { script, stdin, leave, attempts = ATTEMPTS.up, logging = "stdoutAndStderr" }: Run,
  { id, door }: Pick<Machine, "id" | "door">,
  opts: pulumi.CustomResourceOptions,
): pulumi.Resource {
  return new command.remote.Command(
    name,
    {
      connection: connection(door, attempts),
      create: script,
      update: script,
      ...(stdin !== undefined && { stdin }),
      // A trigger replaces, which is right only for another machine: everything else is an update of this one.
      ...(leave === undefined ? { triggers: [id] } : { delete: leave }),
      logging,
      addPreviousOutputInEnv: false,
    },
    opts,
  );
}

/** Copies a file into the home of the one who logs in; the state has its hash alone. */
export function copy(
  name: string,
  { source, to }: { source: pulumi.Input<pulumi.asset.FileAsset>; to: string },
  { id, door }: Pick<Machine, "id" | "door">,
  opts: pulumi.CustomResourceOptions,
): pulumi.Resource {
  const args = { connection: connection(door, ATTEMPTS.booting), source, remotePath: to, triggers: [id] };
  return new command.remote.CopyToRemote(name, args, opts);
}

/**
 * Runs a script when the resource is made, and never again: not on another machine either, once `done`.
 *
 * @param args.what exists then
 */
export function onceForAll(
  name: string,
  { script, what, done }: { script: string; what: string; done: boolean },
  { id, door }: Pick<Machine, "id" | "door">,
  opts: pulumi.CustomResourceOptions,
): pulumi.Resource {
  return new command.remote.Command(
    name,
    {
      connection: connection(door, ATTEMPTS.up),
      create: done ? `echo ${what}` : `${asRoot(door)}${script}`,
      update: "true",
      triggers: [id],
      addPreviousOutputInEnv: false,
    },
    { ...opts, ...(done ? { ignoreChanges: INPUTS.command } : {}) },
  );
}

export function once(
  name: string,
  {
    door,
    script,
    stdin,
    words,
    due,
    attempts = ATTEMPTS.up,
  }: Once & Pick<Run, "stdin" | "attempts"> & { script: string },
  opts: { parent: pulumi.Resource },
  gate: pulumi.Input<pulumi.Resource[]>,
): pulumi.Resource {
  const run = `${asRoot(door)}${script} # ${words}`;
  return new command.remote.Command(
    name,
    {
      connection: connection(door, attempts),
      create: run,
      update: run,
      ...(stdin !== undefined && { stdin }),
      addPreviousOutputInEnv: false,
    },
    { ...opts, dependsOn: gate, ...(due ? {} : { ignoreChanges: [...COMMAND_INPUTS, "stdin"] }) },
  );
}

const COMMAND_INPUTS = ["connection", "create", "update", "addPreviousOutputInEnv"];

/** Of what stays as it is, whatever it would be told now. */
export const INPUTS = {
  command: [...COMMAND_INPUTS, "triggers"],
  copy: ["connection", "source", "remotePath", "triggers"],
};

export function asRoot({ user }: Door): string {
  return user === "root" ? "" : "sudo -n ";
}

export function limited(script: string): string {
  return `timeout -k ${WAY_BACK_SECONDS} ${LIMIT_SECONDS} ${script}`;
}

/**
 * Attempts to connect, some 4 s apart: the first command waits for a machine that may still be booting, the others only
 * bridge a hiccup. A wrong host key is tried again like any other error, so the number is also how long that takes to show.
 */
export const ATTEMPTS = { booting: 30, up: 5 };

/** One secret as a whole: within it each further one would be encrypted twice. */
function connection(door: Door, dialErrorLimit: number): pulumi.Output<command.types.input.remote.ConnectionArgs> {
  return pulumi.secret(way(door, dialErrorLimit));
}

function way(door: Door, dialErrorLimit: number): command.types.input.remote.ConnectionArgs {
  const { host, port, user, hostKey, privateKey, jump } = door;
  const self = {
    host,
    ...(port !== undefined && { port }),
    user,
    hostKey,
    privateKey,
    dialErrorLimit,
    perDialTimeout: 5,
  };
  return jump ? { ...self, proxy: way(jump, dialErrorLimit) } : self;
}
