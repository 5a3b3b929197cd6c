import type { NamedStackFile } from "../config/stackFiles.ts";
import type { Problem } from "../config/problems.ts";
import type { Spec } from "../config/spec.ts";
import { validate } from "../config/validate.ts";
import { type Plan, createPlan } from "./plan.ts";

/**
 * One customer of the provider, as described by its stack file. Its addresses must not conflict with another
 * customer's.
 */
export interface Tenant {
  /** The stack file's name without its folder, for messages. */
  file: string;
  /** The value of `openstack:cloud`. If it is absent, the cloud comes from the environment. */
  cloud?: string;
  spec: Spec;
  plan: Plan;
}

/**
 * Plans the other customers' clusters from their stack files only; their deployed state is not read. An invalid file
 * causes a warning, because it must not block this stack.
 */
export function planTenants(files: readonly NamedStackFile[]): { tenants: Tenant[]; warnings: Problem[] } {
  const tenants: Tenant[] = [];
  const warnings: Problem[] = [];
  for (const { file, stack, raw, cloud, problems: unreadable } of files) {
    const { spec, problems } = unreadable.length > 0 ? { problems: unreadable } : validate(raw, stack);
    if (spec) {
      tenants.push({ file, ...(cloud !== undefined && { cloud }), spec, plan: createPlan(spec) });
      continue;
    }
    warnings.push({
      path: `(${file})`,
      cause: `cannot be checked for address conflicts with this stack, because it has errors; the first is at ${problems[0]!.path}`,
      hint: `run \`ha-cluster plan --stack ${stack} --file-only\` to list them`,
    });
  }
  return { tenants, warnings };
}
