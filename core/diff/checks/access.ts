import type { Problem } from "../../config/problems";
import type { Plan } from "../../plan/plan";
import type { Deployed } from "../deployed";

/** Nothing was ever pushed to any of its servers, nor was one made. */
export function isNewCluster({ publicKey, bundles }: Pick<Deployed, "publicKey" | "bundles">): boolean {
  return publicKey === undefined && Object.keys(bundles).length === 0;
}

/**
 * SSH from everywhere is for the stack file to say: it guards every server. A stack that was built before that was asked goes on, with a warning.
 *
 * @param raw the stack's configuration as it is written, without defaults
 */
export function checkSshExposure(raw: Record<string, unknown>, { source }: Pick<Plan, "source">): Problem[] {
  const { allowedFrom } = (raw["ssh"] ?? {}) as { allowedFrom?: unknown };
  if (source === "existing" || allowedFrom !== undefined) return [];
  return [
    {
      path: "ssh.allowedFrom",
      cause: "is not written, so that everybody in the world may try to log in to the load balancers",
      mend: 'list the networks from which you and this program connect: `allowedFrom: [203.0.113.0/24]`; if all are meant, `allowedFrom: [0.0.0.0/0, "::/0"]`',
    },
  ];
}
