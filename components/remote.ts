import * as command from "@pulumi/command";
import * as pulumi from "@pulumi/pulumi";
import type { SshConnection, Machine } from "./machines/machine.ts";
import { CLUSTER_STEPS, type OneTimeServerStep } from "../core/state/deployed.ts";
import { withLabel } from "../core/state/commandText.ts";
import type { OneTimeStep } from "../core/diff/oneTimeStep.ts";

/**
 * The time limit for a remote command, longer than any step of push.sh. Without a limit, a hung server would block
 * `pulumi up` forever.
 */
const REMOTE_COMMAND_TIMEOUT_SECONDS = 900;

/** The time that push.sh has after SIGTERM to restore the previous files and restart the daemons. */
const ROLLBACK_TIMEOUT_SECONDS = 300;

/** A remote command that runs once, and again only when the `label` text appended to it changes. */
export interface OneTimeCommandArgs extends OneTimeStep {
  ssh: SshConnection;
}

export interface RemoteScript {
  /** The shell command. Must be idempotent, because Pulumi runs it on creation and on every update. */
  script: pulumi.Input<string>;
  stdin?: pulumi.Input<string>;
  /** The command that runs when the resource is deleted. */
  onDelete?: string;
  attempts?: number;
  logging?: command.types.enums.remote.Logging;
}

/** Runs a script on a server, and again whenever the script, its stdin or the server changes. */
export function declareRemoteCommand(
  name: string,
  {
    script,
    stdin,
    onDelete: deleteScript,
    attempts = SSH_CONNECT_ATTEMPTS.up,
    logging = "stdoutAndStderr",
  }: RemoteScript,
  { id, ssh }: Pick<Machine, "id" | "ssh">,
  opts: pulumi.CustomResourceOptions,
): command.remote.Command {
  return new command.remote.Command(
    name,
    {
      connection: toSecretConnectionArgs(ssh, attempts),
      create: script,
      update: script,
      ...(stdin !== undefined && { stdin }),
      // Only the server ID is a trigger, because a changed trigger makes Pulumi replace the Command, not update it.
      ...(deleteScript === undefined ? { triggers: [id] } : { delete: deleteScript }),
      logging,
      addPreviousOutputInEnv: false,
    },
    opts,
  );
}

/** Copies a file into the login user's home directory. The Pulumi state holds only the file's hash. */
export function copyToServer(
  name: string,
  { source, to, triggers = [] }: { source: pulumi.Input<pulumi.asset.FileAsset>; to: string; triggers?: string[] },
  { id, ssh }: Pick<Machine, "id" | "ssh">,
  opts: pulumi.CustomResourceOptions,
): pulumi.Resource {
  const args = {
    connection: toSecretConnectionArgs(ssh, SSH_CONNECT_ATTEMPTS.booting),
    source,
    remotePath: to,
    triggers: [id, ...triggers],
  };
  return new command.remote.CopyToRemote(name, args, opts);
}

/**
 * Runs a script when the resource is created. Once `done` is set it never runs again, even on a replacement server.
 *
 * @param args.what the text that is echoed instead of running the script if `done` is set
 */
export function runOnCreateOnly(
  name: string,
  { script, what, done }: { script: string; what: string; done: boolean },
  { id, ssh }: Pick<Machine, "id" | "ssh">,
  opts: pulumi.CustomResourceOptions,
): pulumi.Resource {
  return new command.remote.Command(
    name,
    {
      connection: toSecretConnectionArgs(ssh, SSH_CONNECT_ATTEMPTS.up),
      create: done ? `echo ${what}` : `${sudoPrefix(ssh)}${script}`,
      update: "true",
      triggers: [id],
      addPreviousOutputInEnv: false,
    },
    { ...opts, ...(done ? { ignoreChanges: REMOTE_RESOURCE_INPUT_NAMES.command } : {}) },
  );
}

export function declareOneTimeCommand(
  name: `${string}-${OneTimeServerStep | "relaxed-checks"}` | (typeof CLUSTER_STEPS)[number],
  {
    ssh,
    script,
    stdin,
    label,
    isDue,
    attempts = SSH_CONNECT_ATTEMPTS.up,
  }: OneTimeCommandArgs & Pick<RemoteScript, "stdin" | "attempts"> & { script: string },
  opts: { parent: pulumi.Resource },
  dependencies: pulumi.Input<pulumi.Resource[]>,
): pulumi.Resource {
  const run = withLabel(`${sudoPrefix(ssh)}${script}`, label);
  return new command.remote.Command(
    name,
    {
      connection: toSecretConnectionArgs(ssh, attempts),
      create: run,
      update: run,
      ...(stdin !== undefined && { stdin }),
      addPreviousOutputInEnv: false,
    },
    { ...opts, dependsOn: dependencies, ...(isDue ? {} : { ignoreChanges: [...PULUMI_COMMAND_INPUT_NAMES, "stdin"] }) },
  );
}

const PULUMI_COMMAND_INPUT_NAMES = ["connection", "create", "update", "addPreviousOutputInEnv"];

/** The input names to pass as `ignoreChanges` to freeze a Command or a CopyToRemote. */
export const REMOTE_RESOURCE_INPUT_NAMES = {
  command: [...PULUMI_COMMAND_INPUT_NAMES, "triggers"],
  copy: ["connection", "source", "remotePath", "triggers"],
};

export function sudoPrefix({ user }: SshConnection): string {
  return user === "root" ? "" : "sudo -n ";
}

export function withTimeout(script: string): string {
  return `timeout -k ${ROLLBACK_TIMEOUT_SECONDS} ${REMOTE_COMMAND_TIMEOUT_SECONDS} ${script}`;
}

/**
 * How often to try an SSH connection, about 4 s apart: `booting` for a server that may still be starting, `up` for a
 * running server. A wrong host key is retried too, so it is reported only after the last attempt.
 */
export const SSH_CONNECT_ATTEMPTS = { booting: 30, up: 5 };

/** Marks the whole SSH connection as one Pulumi secret. Marking its fields too would encrypt them twice. */
function toSecretConnectionArgs(
  ssh: SshConnection,
  dialErrorLimit: number,
): pulumi.Output<command.types.input.remote.ConnectionArgs> {
  return pulumi.secret(toConnectionArgs(ssh, dialErrorLimit));
}

function toConnectionArgs(ssh: SshConnection, dialErrorLimit: number): command.types.input.remote.ConnectionArgs {
  const { host, port, user, hostKey, privateKey, jump } = ssh;
  const target = {
    host,
    ...(port !== undefined && { port }),
    user,
    hostKey,
    privateKey,
    dialErrorLimit,
    perDialTimeout: 5,
  };
  return jump ? { ...target, proxy: toConnectionArgs(jump, dialErrorLimit) } : target;
}

/** Repeats a command's `warning:` lines in Pulumi's diagnostics, which omit the output of a command that succeeded. */
export function reportCommandWarnings(resource: pulumi.Resource): void {
  if (pulumi.runtime.isDryRun() || !command.remote.Command.isInstance(resource)) return;
  // As the stack's messages, they stay above the cause of a later failure.
  pulumi.all([resource.urn, resource.stdout]).apply(([urn, output]: [string, string | undefined]) => {
    for (const warning of output?.match(/(?<=^warning: ).+/gm) ?? [])
      void pulumi.log.warn(`${urn.split("::").at(-1)!}: ${warning}`);
  });
}
