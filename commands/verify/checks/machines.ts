import { HOST_KEY_METADATA_KEY } from "../../../core/plan/serverMetadata.ts";
import {
  EMPTY_DISK_FINDING_SUBJECT,
  type Finding,
  LOST_DATABASE_HINT,
  REPAIR_COMMAND,
  SERVER_FINDING_SUBJECT,
} from "../finding.ts";
import type { DeployedMachine } from "../../../clients/pulumi/deployed.ts";
import type { MachineFacts } from "../gather/facts.ts";
import type { UnreachableServer } from "../gather/machine.ts";
import type { NovaServer } from "../../../clients/openstack/nova.ts";

/** A server that is missing, in Nova's ERROR status, never configured, or rebuilt with an empty disk. */
export interface BrokenServer {
  finding: Finding;
  /** Whether this fault causes all of the server's other problems, so that the verify report omits them. */
  explainsAllFindings: boolean;
}

/**
 * Detects a fault of the whole server, to report one cause instead of dozens of findings about files, daemons and
 * addresses.
 *
 * @param server the server as reported by Nova; undefined if Nova is unreachable or does not have it
 * @param facts undefined if the server could not be inspected
 * @param sshError the reason why it could not be inspected
 */
export function detectWholeServerFault(
  machine: DeployedMachine,
  server?: NovaServer,
  facts?: MachineFacts,
  sshError = "",
): BrokenServer | undefined {
  const { name, role, commands, ports, isCloudServer } = machine;
  const wasProvisioned = Object.keys(commands).length > 0;
  const drift = (what: string, expected: string, found: string, hint: string): Finding => ({
    ...{
      check: what === EMPTY_DISK_FINDING_SUBJECT ? "files" : "cloud",
      where: name,
      what,
      severity: "drift",
      expected,
      found,
      hint,
    },
  });
  if (isCloudServer && machine.server === undefined) {
    if (wasProvisioned)
      return {
        finding: drift(SERVER_FINDING_SUBJECT, "in Pulumi's state", "missing", getUntrackedServerHint(machine)),
        explainsAllFindings: !facts,
      };
    const found = ports.length === 0 ? "not created" : "not created; only its ports exist";
    return {
      finding: drift(SERVER_FINDING_SUBJECT, "created by the last deployment", found, "pulumi up"),
      explainsAllFindings: true,
    };
  }
  if (server?.status === "ERROR") {
    const found = `in ERROR: ${server.fault?.message ?? "the cloud reports no cause"}`;
    return {
      finding: drift(SERVER_FINDING_SUBJECT, "ACTIVE", found, getServerErrorHint(machine, wasProvisioned)),
      explainsAllFindings: !facts,
    };
  }
  if (!wasProvisioned) {
    const found = isCloudServer ? "created but never configured" : "never configured";
    const finding: Finding = {
      ...{ check: "files", where: name, what: "push", severity: "drift" },
      ...{ expected: "configured by the last deployment", found, hint: "pulumi up" },
    };
    return { finding, explainsAllFindings: true };
  }
  if (!(facts ? hasLostAllDeployedFiles(machine, facts) : wasRebuilt(machine, server, sshError))) return undefined;
  const evidence = facts
    ? "all deployed files are missing"
    : "its host key has changed, and Nova has relaunched it since the last deployment";
  const found = `the disk is empty, probably after a rebuild or an evacuation: ${evidence}`;
  const hint =
    role === "database" ? `${REPAIR_COMMAND}: the node rejoins and copies the data from another node` : REPAIR_COMMAND;
  const finding = drift(EMPTY_DISK_FINDING_SUBJECT, "the deployed files", found, hint);
  return { finding: { ...finding, repair: { kind: "push-all" } }, explainsAllFindings: true };
}

/**
 * Whether Nova relaunched the server after the last deployment. If so, the initial SSH host key from its user data is
 * trusted again. Presenting that key does not prove a rebuild, because anyone who read the user data has the key.
 */
function wasRebuilt({ pushedAt = "" }: DeployedMachine, server: NovaServer | undefined, sshError: string): boolean {
  return (
    sshError.includes("Host key verification failed") &&
    server?.metadata?.[HOST_KEY_METADATA_KEY] !== undefined &&
    Date.parse(`${server["OS-SRV-USG:launched_at"]}Z`) > Date.parse(pushedAt)
  );
}

/**
 * Matches the folders that only ha-cluster writes to. Elsewhere, the operating system image may ship a file at the path
 * of a deployed one, such as /etc/nftables.conf.
 */
const MANAGED_FOLDERS = /^\/(opt|etc)\/ha-cluster\//;

function hasLostAllDeployedFiles({ files }: DeployedMachine, facts: MachineFacts): boolean {
  const observations = files.map(({ path }) => ({ path, file: facts.files.get(path) ?? { state: "absent" as const } }));
  const own = observations.filter(({ path }) => MANAGED_FOLDERS.test(path));
  if (own.length === 0 || own.some(({ file }) => file.state !== "absent")) return false;
  return !observations.some(({ file }) => file.state === "present" && file.isUnchanged);
}

function getUntrackedServerHint({ name, role }: DeployedMachine): string {
  const first = `check with openstack server show ${name}, and delete the server if it exists`;
  return role === "database"
    ? `${first}, which destroys its data. ${LOST_DATABASE_HINT}`
    : `${first}; then pulumi up recreates it`;
}

/**
 * Returns the hint for a server in ERROR. A server that was never configured has no data and can simply be recreated.
 */
function getServerErrorHint({ id, name, role }: DeployedMachine, wasProvisioned: boolean): string {
  const replaceCommand = `pulumi up --replace '**:Instance::${id}'`;
  if (!wasProvisioned) return `fix the cause, then run ${replaceCommand}`;
  const rebootCommand = `openstack server reboot --hard ${name}`;
  if (role === "storage") return `${rebootCommand}; if that fails: ha-cluster replace ${id}`;
  return `${rebootCommand}; if that fails: ${role === "database" ? LOST_DATABASE_HINT : replaceCommand}`;
}

export function createUnreachableFinding({ name, reason, jump }: UnreachableServer, isCloudServer: boolean): Finding {
  const base = {
    check: "reachability",
    where: name,
    what: "SSH",
    expected: "reachable, with the deployed host key",
  } as const;
  if (jump !== undefined) {
    const found = `not checked: its jump host ${jump} and all other load balancers are unreachable`;
    return { ...base, severity: "unknown", found, hint: `repair ${jump} first` };
  }
  return {
    ...base,
    severity: "drift",
    found: reason,
    hint: reason.includes("Permission denied")
      ? "ha-cluster recover run, which detects which of the stack's SSH keys the server accepts"
      : `check that the server is running${isCloudServer ? " (openstack server list)" : ""}; for a lost server or a host key mismatch, see docs/recover.md`,
  };
}
