import { type ServerStatus, parseStatusLine } from "../../../clients/ssh/balancers/haproxyStats.ts";
import { type DrainRecord, parseDrainRecord } from "../../../clients/ssh/balancers/rotationState.ts";
import { type MaintenanceRecord, parseMaintenanceRecord } from "../../../core/tiers/balancer/maintenance.ts";
import { parseStorageFacts, type StorageFacts } from "./storageFacts.ts";

/** The observed state of one server, parsed from the sections that inspect.sh prints. */
export interface MachineFacts {
  name: string;
  /** The local time just before and after the inspection, in Unix seconds. */
  inspectionTimes: { before: number; after: number };
  /** The server's time and uptime at the start of the inspection. */
  clock: { now: number; uptime: number };
  /** Whether the server is a container, which uses its host's clock, and whether its clock is synchronized. */
  clockSync: { container: boolean; synchronized: boolean };
  files: Map<string, FileFacts>;
  /** The names of the script files installed in /opt/ha-cluster. */
  scripts: string[];
  /** The version hash of the installed scripts, as computed in core/push/render/scripts.ts. */
  scriptsVersion: string;
  /** Previously deployed files that are now missing. */
  missingManagedFiles: string[];
  /** The set of files (configuration or secrets) whose installation was killed and has not been rolled back yet. */
  interruptedFileBundle?: string;
  /** The first line of each status file in /run/ha-cluster, such as the VRRP state, by file name. */
  runtimeStatusFiles: Map<string, string>;
  units: Map<string, SystemdUnitStatus>;
  /** Process start times by PID, in Unix seconds. */
  processStartTimes: Map<number, number>;
  failedUnits: string[];
  /** Free and total capacity per mount: `disk` in KiB, `inodes` as counts. */
  disk: FilesystemCapacity[];
  inodes: FilesystemCapacity[];
  /** The current values of the checked sysctls, by name. A name with a wildcard maps to all its distinct values. */
  sysctls: Map<string, string>;
  /** The server's IP addresses as `DEVICE ADDRESS/LENGTH`, and its default routes as `DEVICE GATEWAY`. */
  addresses: Set<string>;
  routes: Set<string>;
  /** The diff between the rules in /etc/nftables.conf and the loaded rules. */
  firewallDiff: string[];
  packages: Map<string, string>;
  /** Available updates of the packages that unattended-upgrades skips. */
  updates: Map<string, string>;
  /** Packages that require a reboot. */
  packagesRequiringReboot: string[];
  /** The PID of the HAProxy worker. Load balancers only. */
  haproxyWorkerPid?: number;
  /** The number of VRRP advertisements that the firewall dropped during the inspection. */
  droppedAdverts: number;
  listeners: { endpoint: string; program: string }[];
  backends: ServerStatus[];
  /** The servers that an operator has drained on this load balancer. */
  drained: DrainRecord[];
  /** Absent unless an operator has switched a service on this load balancer. */
  maintenance?: MaintenanceRecord[];
  /** Only for load balancers with ACME certificates. */
  acme?: AcmeCertificateFacts[];
  /** Lines of the operating system's network configuration that contain a VIP, as `FILE:LINE:TEXT`. */
  staticVipConfigLines: string[];
  sysctlFiles: string[];
  /** The status values reported by the database node. Database servers only. */
  database: Map<string, string>;
  /** Which database disk is down to its reserve, if any. */
  diskReserveProblem?: string;
  /** The backup status reported by the server. Empty if backups are not configured. */
  backup: Map<string, string>;
  /** The health problems reported by a data store server, a quorum witness or a host. */
  storeProblems: string[];
  /** Problems that will make the store server or witness fail later, as `PROBLEM => HINT`. */
  storeWarnings: string[];
  /** What a database or witness must restart for. Absent if it needs no restart. */
  requiredRestarts?: string[];
  /** The state of Pacemaker and DRBD. Storage servers only. */
  storage?: StorageFacts;
  /** `mounted`, `missing` or `unresponsive`. Only for application servers with shared folders. */
  nfsMount?: string;
  /** The final status of each page that request-pages.sh requested, or the reason for having none, by URL. */
  pages?: Map<string, string>;
  /** The state of each background worker, as worker-state.sh prints it. Only for application servers. */
  workers?: Map<string, string>;
  /** Only for application servers with scheduled jobs. */
  jobs?: {
    /** The last runs on this server. `dueAt` is in Unix seconds, and `result` is an exit code or `interrupted`. */
    runs: { job: string; dueAt: number; result: string }[];
    /** The peers and load balancers that this server cannot reach, as `ADDRESS:PORT`. */
    unreachable: string[];
  };
}

export type FileFacts =
  | { state: "absent" }
  | { state: "other" }
  /** A regular file. `text` is its content, if modified and not secret. `changed` is a time in Unix seconds. */
  | { state: "present"; mode: string; owner: string; changed: number; isUnchanged: boolean; text?: string };

export interface SystemdUnitStatus {
  loaded: boolean;
  active: string;
  enabled: string;
  needsDaemonReload: boolean;
  mainPid: number;
  /** When the systemd unit was started or last reloaded, in Unix seconds. */
  startedOrReloadedAt: number;
}

export interface FilesystemCapacity {
  mount: string;
  total: number;
  free: number;
}

/** Parses the output of inspect.sh. Throws if the output is truncated. */
export function parseMachineFacts(
  name: string,
  output: string,
  localTimes: MachineFacts["inspectionTimes"],
): MachineFacts {
  const sections = splitSections(output);
  if (!sections.has("end")) throw new Error("the inspection output was truncated");
  const lines = (section: string): string[] => (sections.get(section) ?? []).filter((line) => line !== "");
  const fields = (section: string): string[][] => lines(section).map((line) => line.split(/\s+/));
  const pairs = (section: string): Map<string, string> =>
    new Map(fields(section).map(([key, ...rest]) => [key!, rest.join(" ")]));
  const [now = NaN, uptime = NaN] = fields("clock")[0]?.map(Number) ?? [];
  const booted = now - uptime;
  const interruptedFileBundle = lines("interrupted")[0];
  const worker = lines("worker")[0];
  return {
    name,
    inspectionTimes: localTimes,
    clock: { now, uptime },
    clockSync: { container: lines("sync")[0] !== "none", synchronized: lines("sync").includes("yes") },
    files: parseFileFacts(sections.get("files") ?? []),
    scripts: lines("scripts"),
    scriptsVersion: lines("version")[0] ?? "",
    missingManagedFiles: lines("owned"),
    ...(interruptedFileBundle === undefined ? {} : { interruptedFileBundle }),
    runtimeStatusFiles: pairs("marks"),
    units: parseSystemdUnitStatuses(sections.get("units") ?? [], booted),
    processStartTimes: new Map(fields("started").map(([pid, seconds]) => [Number(pid), booted + Number(seconds)])),
    failedUnits: lines("failed"),
    disk: fields("disk").map(parseFilesystemCapacity),
    inodes: fields("inodes").map(parseFilesystemCapacity),
    sysctls: pairs("sysctls"),
    addresses: new Set(lines("addresses")),
    routes: new Set(lines("routes")),
    firewallDiff: lines("firewall"),
    packages: new Map(
      fields("packages").flatMap(([key, version, status]) => (status === "installed" ? [[key!, version!]] : [])),
    ),
    updates: pairs("updates"),
    packagesRequiringReboot: lines("reboot"),
    ...(worker === undefined ? {} : { haproxyWorkerPid: Number(worker) }),
    droppedAdverts: fields("dropped").reduce((_, [before, now]) => Number(now) - Number(before), 0),
    listeners: fields("listeners").map(([endpoint, program]) => ({ endpoint: endpoint!, program: program ?? "" })),
    backends: lines("backends").map(parseStatusLine),
    drained: lines("drained").map(parseDrainRecord),
    ...(lines("maintenance").length > 0 && { maintenance: lines("maintenance").map(parseMaintenanceRecord) }),
    staticVipConfigLines: lines("strays"),
    sysctlFiles: lines("sysctlfiles"),
    database: pairs("database"),
    ...(lines("reserve").length > 0 && { diskReserveProblem: lines("reserve")[0] }),
    backup: pairs("backup"),
    storeProblems: lines("store"),
    storeWarnings: lines("store-warnings"),
    ...(lines("required-restarts").length > 0 && { requiredRestarts: lines("required-restarts") }),
    ...(sections.has("storage") && { storage: parseStorageFacts(pairs("storage"), lines("pacemaker").join("\n")) }),
    ...(sections.has("acme") && { acme: lines("acme").map(parseAcmeStatusLine) }),
    ...(sections.has("job-runs") && {
      jobs: {
        runs: fields("job-runs").map(([job, dueAt, result]) => ({ job: job!, dueAt: Number(dueAt), result: result! })),
        unreachable: lines("job-unreachable"),
      },
    }),
    ...(sections.has("workers") && { workers: pairs("workers") }),
    ...(sections.has("pages") && { pages: pairs("pages") }),
    ...(sections.has("nfs") && { nfsMount: lines("nfs")[0] }),
  };
}

function splitSections(output: string): Map<string, string[]> {
  const sections = new Map<string, string[]>();
  let current: string[] = [];
  for (const line of output.split("\n")) {
    if (line.startsWith("@")) sections.set(line.slice(1), (current = []));
    else current.push(line);
  }
  return sections;
}

function parseFileFacts(lines: readonly string[]): Map<string, FileFacts> {
  const files = new Map<string, FileFacts>();
  let last: FileFacts | undefined;
  for (const line of lines) {
    if (line.startsWith("|")) {
      if (last?.state === "present") last.text = `${last.text ?? ""}${line.slice(1)}\n`;
      continue;
    }
    const [path, mode, owner, changed, verdict] = line.split(" ");
    if (path === undefined || mode === undefined) continue;
    const facts: FileFacts =
      mode === "absent" || mode === "other"
        ? { state: mode }
        : { state: "present", mode, owner: owner!, changed: Number(changed), isUnchanged: verdict === "same" };
    files.set(path, facts);
    last = facts;
  }
  return files;
}

/** Parses the output of `systemctl show`, which separates units with an empty line. */
function parseSystemdUnitStatuses(lines: readonly string[], booted: number): Map<string, SystemdUnitStatus> {
  const blocks = lines.join("\n").split(/\n\n+/);
  return new Map(
    blocks.flatMap((block) => {
      const values = new Map([...block.matchAll(/^(\w+)=(.*)$/gm)].map(([, key, value]) => [key!, value!]));
      const id = values.get("Id");
      if (id === undefined) return [];
      const facts: SystemdUnitStatus = {
        loaded: values.get("LoadState") === "loaded",
        active: values.get("ActiveState") ?? "",
        enabled: values.get("UnitFileState") ?? "",
        needsDaemonReload: values.get("NeedDaemonReload") === "yes",
        mainPid: Number(values.get("MainPID") ?? 0),
        startedOrReloadedAt: booted + Number(values.get("StateChangeTimestampMonotonic")) / 1e6,
      };
      return [[id, facts] as const];
    }),
  );
}

function parseFilesystemCapacity([mount, total, free]: string[]): FilesystemCapacity {
  return { mount: mount!, total: Number(total), free: Number(free) };
}

/** The state of an ACME certificate on one load balancer. */
export interface AcmeCertificateFacts {
  name: string;
  /** `issued`, `due`, `pending` or `unusable`; see core/tiers/balancer/server/acme.sh. */
  state: string;
  /** When the installed certificate expires, in Unix milliseconds. */
  expiresAt: number;
  fingerprint: string;
  error?: string;
}

/** Parses a line of `acme.sh status`. */
export function parseAcmeStatusLine(line: string): AcmeCertificateFacts {
  const [name = "", state = "", expiry, fingerprint = "", ...error] = line.trim().split(" ");
  return {
    name,
    state,
    expiresAt: Number(expiry) * 1000,
    fingerprint,
    ...(error.length > 0 && { error: error.join(" ") }),
  };
}
