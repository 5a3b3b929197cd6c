import type { SshAccess } from "../../clients/pulumi/sshAccess.ts";

/** Application servers of one group, and the SSH settings that reach them. */
export interface AppServerAccess {
  /** The host name and the deployed files of each server. */
  servers: { name: string; files: readonly { path: string; text: string }[] }[];
  sshAccess: SshAccess;
}
