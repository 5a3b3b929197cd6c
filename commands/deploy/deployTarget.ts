import { readFileSync } from "node:fs";
import { z } from "zod";
import { DEPLOY_SETTINGS_FILE, type DeploySettings } from "../../core/tiers/app/deployKeys.ts";
import type { AppServerAccess } from "../shared/appServers.ts";
import { filesOf } from "../../core/state/ServerFiles.ts";

// The values end up in ssh's arguments and files, so the patterns are strict.
const nameSchema = z.string().regex(/^[A-Za-z0-9][\w.-]*$/);
const hostsSchema = z
  .array(
    z.object({
      name: nameSchema,
      address: z.string().regex(/^\w[\w.:-]*$/),
      hostKey: z.string().regex(/^[\w@.-]+ [\w+/=]+$/),
    }),
  )
  .min(1);
const targetSchema = z.object({
  version: z.literal(1),
  group: nameSchema,
  loadBalancers: hostsSchema,
  servers: hostsSchema,
});

/** The content of a target file: everything that a deploy key needs to reach one group. It has no secrets. */
export type DeployTarget = z.infer<typeof targetSchema>;

export const EXPORT_HINT = "Ask the operator for a current target file, from: ha-cluster deploy --export";

export function createDeployTarget({ servers, sshAccess }: AppServerAccess): DeployTarget {
  const settings = filesOf(...servers).readJson(DEPLOY_SETTINGS_FILE);
  if (!settings) throw new Error("The group has no deploy keys. Set appServers.<name>.deployKeys, and run: pulumi up");
  const describeHost = (name: string): DeployTarget["servers"] => {
    const address = sshAccess.ssh[name]?.split("@").at(-1);
    const knownHost = sshAccess.sshKnownHosts.map((line) => line.split(/\s/)).find(([host]) => host === address);
    return address && knownHost ? [{ name, address, hostKey: knownHost.slice(1, 3).join(" ") }] : [];
  };
  return {
    version: 1,
    group: (settings as DeploySettings).group,
    loadBalancers: (sshAccess.jumpHosts ?? []).flatMap(describeHost),
    servers: servers.flatMap(({ name }) => describeHost(name)),
  };
}

export function readDeployTarget(path: string): DeployTarget {
  try {
    return targetSchema.parse(JSON.parse(readFileSync(path, "utf8")));
  } catch (error) {
    const cause =
      error instanceof z.ZodError
        ? `${error.issues[0]!.path.join(".") || "its content"} is invalid`
        : (error as Error).message;
    throw new Error(`Cannot read the target file ${path}: ${cause}. ${EXPORT_HINT}`, { cause: error });
  }
}
