import type { Role } from "../plan/servers.ts";
import { omitUndefined } from "../base/collections.ts";

/*
 * A remote Command's connection is encrypted in the state, and Pulumi reruns a Command only when its text changes. So
 * the text also records facts for the next run. Other releases read them, and their formats must never change.
 */

export interface CommandFacts {
  /** The reason for the last run of a one-time command. */
  label?: string;
  /** The events, such as a resize, that last forced a step of a push to run again; see pushTriggers.ts. */
  trigger?: string;
  /** The SSH user and key versions that installed the scripts; see login.ts. */
  login?: string;
  /** The version of the installed scripts. Earlier releases stored the scripts themselves; see legacy/. */
  scriptVersion?: string;
  /** Who last changed the configuration. Earlier releases did not record this. */
  author?: string;
  /** The path of the uploaded application release. */
  release?: string;
}

export function parseCommandText(text: string): CommandFacts {
  return omitUndefined({
    label: / # (.*)$/.exec(text)?.[1],
    trigger: / # after: (.*?)(?: # as \S+)?$/.exec(text)?.[1],
    login: / # as (\S+)$/.exec(text)?.[1],
    scriptVersion: / sh \.ha-cluster-scripts \S+ ([0-9a-f]{12})( |$)/.exec(text)?.[1],
    author: /push\.sh \S+ files ([^\s#]\S*)/.exec(text)?.[1],
    release: /bring-release\.sh (\S+) /.exec(text)?.[1]?.replace(/^/, "releases/"),
  });
}

export function withLabel(text: string, label: string): string {
  return `${text} # ${label}`;
}

/** Adds a trigger, or replaces it. A drained server, for example, must repeat its health check with the same files. */
export function withTrigger(text: string, trigger: string | undefined): string {
  const comment = trigger === undefined ? "" : ` # after: ${trigger}`;
  return text.replace(/(?: # after: .*?)?(?= # as \S+$|$)/, () => comment);
}

/** Adds a login, or replaces it. It must end the command, where earlier releases look for it. */
export function withLogin(text: string, login: string): string {
  return `${text.replace(/ # as \S+$/, "")} # as ${login}`;
}

/** Where the script installer is uploaded on a server, relative to the SSH user's home directory. */
export const SCRIPTS_UPLOAD_PATH = ".ha-cluster-scripts";

export function formatInstallCommand(role: Role, scriptVersion: string): string {
  return `sh ${SCRIPTS_UPLOAD_PATH} ${role} ${scriptVersion}`;
}

export function formatPushCommand(role: Role, what: "files" | "secrets" | "packages", author?: string): string {
  return `/opt/ha-cluster/push.sh ${role} ${what}${author === undefined ? "" : ` ${author}`}`;
}

/** The start of a command that checks the disk space for a release, or unpacks it. */
export function formatReleaseCommand(script: "release-room.sh" | "bring-release.sh", release: string): string {
  return `/opt/ha-cluster/${script} ${release.replace(/^releases\//, "")}`;
}
