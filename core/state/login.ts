import type { Plan } from "../plan/plan.ts";
import { type SecretVersion, parseSecretVersion } from "../plan/versions.ts";

/**
 * Encodes a login for the state as `USER/SSH_KEY_VERSION/HOST_KEY_VERSION`, omitting trailing versions that are 1. User
 * names cannot contain a slash.
 */
export function formatSshUserAndKeyVersions({
  sshUser,
  secretVersions: { sshKey, hostKeys },
}: Pick<Plan, "sshUser" | "secretVersions">): string {
  return [sshUser, sshKey, hostKeys].join("/").replace(/(\/1)+$/, "");
}

export function parseSshUserAndKeyVersions(login: string): {
  user: string;
  sshKey: SecretVersion;
  hostKeys: SecretVersion;
} {
  const [user, sshKey = "1", hostKeys = "1"] = login.split("/");
  return { user: user!, sshKey: parseSecretVersion(sshKey), hostKeys: parseSecretVersion(hostKeys) };
}
