import type { DeploymentPart } from "../../core/state/pushedFiles.ts";

/** How `--repair` fixes a finding. A finding without a repair needs manual action. */
export type RepairMethod =
  | { kind: "push"; part: DeploymentPart }
  /** Deploy scripts, secrets and configuration to a server with an empty disk. */
  | { kind: "push-all" }
  /** Restore cloud resources with `pulumi up --refresh`. */
  | { kind: "refresh" }
  /** Delete /run/ha-cluster/maintenance, which keeps VIPs off a load balancer. Deployments do not manage that file. */
  | { kind: "unmark" }
  /** Reattach Neutron ports to their server. `needsNewPort` means that Pulumi must recreate a port first. */
  | { kind: "attach"; needsNewPort: boolean }
  /** Delete a security group rule that Pulumi does not manage, through the Neutron API. */
  | { kind: "delete-rule"; id: string };

export const VERIFY_CHECKS = [
  "reachability",
  "files",
  "daemons",
  "firewall",
  "network",
  "listeners",
  "vrrp",
  "backends",
  "databases",
  "backups",
  "stores",
  "storage",
  "workers",
  "jobs",
  "pages",
  "certificates",
  "outside",
  "cloud",
  "versions",
  "clock",
  "disk",
  "units",
  "updates",
  "restart",
  "stack",
] as const;

export type VerifyCheck = (typeof VERIFY_CHECKS)[number];

/** The `ha-cluster verify` checks that a server must pass before it can be trusted to serve while a peer is down. */
export const AVAILABILITY_CHECKS: readonly VerifyCheck[] = [
  "reachability",
  "daemons",
  "firewall",
  "network",
  "listeners",
  "vrrp",
  "databases",
  "stores",
  "storage",
];

/** One difference between the deployed and the actual state. It never contains a secret. */
export interface Finding {
  check: VerifyCheck;
  /** Where the problem was found: a server's host name, a URL, `storage`, `cloud` or `stack`. */
  where: string;
  /** The affected file, unit, address, port or rule. */
  what: string;
  /** `drift` must be fixed, `warning` is informational, and `unknown` means that the check could not run. */
  severity: "drift" | "warning" | "unknown";
  expected: string;
  found: string;
  /** How to fix the finding. The field name is part of the JSON output. */
  hint: string;
  repair?: RepairMethod;
}

/** The subject shown in the verify report if `pulumi up` was interrupted with only unchanged files left to deploy. */
export const LAST_RUN_FINDING_SUBJECT = "last pulumi up";

/** The subject shown in the verify report if the Pulumi state does not match the cloud. */
export const PULUMI_STATE_FINDING_SUBJECT = "state";

/** The subject shown in the verify report if a cloud server is missing or in Nova's ERROR status. */
export const SERVER_FINDING_SUBJECT = "server";

/** The subject shown in the verify report if a server has lost all deployed files. */
export const EMPTY_DISK_FINDING_SUBJECT = "disk";

export const REPAIR_COMMAND = "ha-cluster verify --repair";

/** Hints for the cases in which an operator must decide before a database server is recreated or started. */
export const LOST_DATABASE_HINT = "See docs/recover-a-database.md";
export const DATABASE_OUTAGE_HINT =
  "If no database accepts writes, start any stopped database servers, then run `ha-cluster recover database`. See docs/recover-a-database.md";

/** Creates a drift finding that `--repair` fixes by redeploying the server's scripts, secrets or configuration. */
export function createRedeployFinding(
  part: DeploymentPart,
  finding: Omit<Finding, "severity" | "hint" | "repair">,
): Finding {
  return { ...finding, severity: "drift", hint: REPAIR_COMMAND, repair: { kind: "push", part } };
}
