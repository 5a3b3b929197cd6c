import type { Problem } from "../../config/problems.ts";
import type { Plan } from "../../plan/plan.ts";
import type { Deployed } from "../../state/deployed.ts";

/** Whether the stack has never created or configured a server. */
export function isNewCluster({ publicKey, configs }: Pick<Deployed, "publicKey" | "configs">): boolean {
  return publicKey === undefined && Object.keys(configs).length === 0;
}

/**
 * Requires `ssh.allowedFrom` to be set explicitly, because it protects every server. A stack that was deployed before
 * this check existed only gets a warning.
 *
 * @param raw the stack configuration without defaults
 */
export function checkSshExposure(raw: Record<string, unknown>, { source }: Pick<Plan, "source">): Problem[] {
  const { allowedFrom } = (raw["ssh"] ?? {}) as { allowedFrom?: unknown };
  if (source === "existing" || allowedFrom !== undefined) return [];
  return [
    {
      path: "ssh.allowedFrom",
      cause: "is not set, so SSH on the load balancers is open to the whole internet",
      hint: 'list the networks from which operators and this program connect, such as `allowedFrom: [203.0.113.0/24]`. To allow all, set `allowedFrom: [0.0.0.0/0, "::/0"]`',
    },
  ];
}
