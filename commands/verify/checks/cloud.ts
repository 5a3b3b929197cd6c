import { type Finding, LAST_RUN_FINDING_SUBJECT, REPAIR_COMMAND, PULUMI_STATE_FINDING_SUBJECT } from "../finding.ts";
import type { DeployedCluster } from "../../../clients/pulumi/deployed.ts";
import type { PreviewStep } from "../../../clients/pulumi/previewSteps.ts";
import type { NeutronSecurityGroupRule } from "../../../clients/openstack/neutron.ts";
import { CAPACITY_PROBE_METADATA_KEY, type NovaServer } from "../../../clients/openstack/nova.ts";
import { REMOTE_COMMAND_TYPE, COPY_TO_REMOTE_TYPE, getUrnName, getUrnType } from "../../../core/state/resources.ts";
import { haveSameScript } from "../../../core/state/parseStep.ts";

/**
 * The Pulumi type of the Nova key pair that earlier releases created. The drift check skips the key pair, because only
 * its creator can see it and no server needs it.
 */
const KEY_PAIR_TYPE = "openstack:compute/keypair:Keypair";

/**
 * Reports cloud resources that differ from the deployed state, such as address pairs, addresses, rules and power
 * states.
 *
 * @param reportedUrns resources to skip because they already have a finding
 */
export function checkCloudDrift(steps: readonly PreviewStep[], reportedUrns: ReadonlySet<string>): Finding[] {
  return steps
    .filter(
      ({ urn }) =>
        getUrnType(urn).startsWith("openstack:") && getUrnType(urn) !== KEY_PAIR_TYPE && !reportedUrns.has(urn),
    )
    .flatMap((step) => {
      const base = {
        check: "cloud",
        where: "cloud",
        severity: "drift",
        hint: REPAIR_COMMAND,
        repair: { kind: "refresh" },
      } as const;
      const what = `${getUrnType(step.urn).split(":").at(-1)!} ${getUrnName(step.urn)}`;
      if (step.op === "delete") return [{ ...base, what, expected: "present", found: "missing" }];
      const keys = step.diffReasons?.length ? step.diffReasons : ["properties"];
      // A retired flavor is read as empty. The server has not changed, and the preview warns about it.
      const isRetiredFlavor = (key: string): boolean => key.startsWith("flavor") && !step.newState?.outputs?.[key];
      return keys
        .filter((key) => !isRetiredFlavor(key))
        .map((key) => ({
          ...base,
          what: `${what} ${key}`,
          expected: formatPropertyValue(step.oldState?.outputs?.[key]),
          found: formatPropertyValue(step.newState?.outputs?.[key]),
        }));
    });
}

/** Reports rules that were added to the cluster's security groups outside Pulumi. They allow unplanned traffic. */
export function checkUnmanagedSecurityGroupRules(
  rules: readonly NeutronSecurityGroupRule[],
  { groups, rules: managedRuleIds }: DeployedCluster["cloud"],
): Finding[] {
  return rules
    .filter((rule) => !managedRuleIds.has(rule.id) && !isDefaultEgress(rule))
    .map((rule) => ({
      check: "cloud",
      where: "cloud",
      what: `rule of security group ${groups.get(rule.security_group_id) ?? rule.security_group_id}`,
      severity: "drift",
      expected: "only rules that were deployed",
      found: describeSecurityGroupRule(rule, groups),
      hint: `${REPAIR_COMMAND} deletes the rule; to keep this access, configure it in the stack file`,
      repair: { kind: "delete-rule", id: rule.id },
    }));
}

/** Reports temporary servers that a killed `pulumi up` created to test zone capacity. They still use that capacity. */
export function checkLeftoverCapacityTestServers(
  servers: readonly NovaServer[],
  hostnames: ReadonlySet<string>,
): Finding[] {
  return servers
    .filter(
      ({ name = "", metadata = {} }) =>
        CAPACITY_PROBE_METADATA_KEY in metadata && hostnames.has(name.replace(/-room$/, "")),
    )
    .map(({ id, name = "" }) => ({
      check: "cloud",
      where: "cloud",
      what: `server ${name}`,
      severity: "drift",
      expected: "deleted",
      found: "a temporary server for testing zone capacity, left behind by a killed `pulumi up`",
      hint: `openstack server delete ${id}`,
    }));
}

/** Neutron adds one allow-all egress rule per address family to every new security group. */
function isDefaultEgress(rule: NeutronSecurityGroupRule): boolean {
  return (
    rule.direction === "egress" &&
    rule.protocol === null &&
    rule.remote_ip_prefix === null &&
    rule.remote_group_id === null
  );
}

function describeSecurityGroupRule(rule: NeutronSecurityGroupRule, groups: DeployedCluster["cloud"]["groups"]): string {
  const { port_range_min: first, port_range_max: last } = rule;
  const ports = first === null ? "" : first === last || last === null ? ` ${first}` : ` ${first}-${last}`;
  const group = rule.remote_group_id;
  const sender = group === null ? (rule.remote_ip_prefix ?? "anywhere") : `group ${groups.get(group) ?? group}`;
  const direction = rule.direction === "ingress" ? "from" : "to";
  return `${rule.ethertype} ${rule.protocol ?? "any"}${ports} ${direction} ${sender} (${rule.id})`;
}

/**
 * Reports a cloud that does not match the Pulumi state at all.
 *
 * @param reason the explanation from commands/recover/decide.ts
 */
export function createCloudMismatchFinding(reason: string): Finding {
  return {
    ...{
      check: "stack",
      where: "stack",
      what: PULUMI_STATE_FINDING_SUBJECT,
      severity: "drift",
      expected: "matches the cloud",
    },
    found: reason,
    hint: "pulumi up --refresh (after checking that this is the right cloud)",
  };
}

/** Reports an outdated Pulumi state. Repairs based on it would be rejected by the cloud. */
export function checkOutdatedPulumiState(lines: readonly string[]): Finding[] {
  if (lines.length === 0) return [];
  const found = `a run was interrupted or is still in progress, or the state is outdated: ${lines.slice(0, 3).join("; ")}${lines.length > 3 ? ` and ${lines.length - 3} more` : ""}`;
  const base = { check: "stack", where: "stack", what: PULUMI_STATE_FINDING_SUBJECT, severity: "drift" } as const;
  return [{ ...base, expected: "matches the cloud", found, hint: "ha-cluster recover run" }];
}

/** Reports the changes that the next `pulumi up` would make, which `verify --repair` would also deploy. */
export function checkPendingChanges(steps: readonly PreviewStep[]): Finding[] {
  if (steps.length === 0) return [];
  const base = { check: "stack", where: "stack", severity: "warning" } as const;
  // Ignore the preview steps that upload server scripts: changed scripts also change the step that installs them.
  const pushes = steps.filter(({ urn }) => getUrnType(urn) !== COPY_TO_REMOTE_TYPE);
  if (pushes.length > 0 && pushes.every(isUnchangedRedeploy)) {
    const found = `interrupted, and it is unknown which servers it reached; the next pulumi up redeploys the same files (${pushes.length} steps)`;
    return [{ ...base, what: LAST_RUN_FINDING_SUBJECT, expected: "finished", found, hint: "pulumi up" }];
  }
  const names = steps.map(({ urn }) => getUrnName(urn)).sort();
  const more = names.length > 5 ? ` and ${names.length - 5} more` : "";
  return [
    {
      ...base,
      what: "stack file and program",
      expected: "as deployed",
      found: `${steps.every(({ op }) => op === "create") ? "not created yet:" : "pending changes to"} ${names.slice(0, 5).join(", ")}${more}`,
      hint: "run pulumi preview --diff, then pulumi up; all other findings compare against the last deployment",
    },
  ];
}

/**
 * Whether a Pulumi preview step only redeploys unchanged files. In that case, its shell command differs only in the `#
 * after:` comment that forces a rerun (see core/state/pushTriggers.ts).
 */
function isUnchangedRedeploy({ urn, diffReasons = [], oldState, newState }: PreviewStep): boolean {
  return (
    getUrnType(urn) === REMOTE_COMMAND_TYPE &&
    diffReasons.length > 0 &&
    diffReasons.every((key) => key === "create" || key === "update") &&
    haveSameScript(oldState, newState)
  );
}

/** Formats a resource property for display. Address objects are reduced to their IP address. */
function formatPropertyValue(value: unknown): string {
  if (Array.isArray(value)) return value.length === 0 ? "none" : value.map(formatPropertyValue).join(", ");
  if (typeof value === "object" && value !== null) {
    return "ipAddress" in value ? String(value.ipAddress) : JSON.stringify(value);
  }
  if (value === undefined || value === "") return "nothing";
  return typeof value === "string" ? value : JSON.stringify(value);
}
