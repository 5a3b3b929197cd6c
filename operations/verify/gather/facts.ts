import { type DrainRecord, parseDrainRecord } from "../../rotation/rotationState";
import { type ServerStatus, parseStatusLine } from "../../../clients/haproxyStats";

/** The observed state of one server, parsed from the sections that inspect.sh prints. */
export interface MachineFacts {
  name: string;
  /** The local time just before and after the inspection, in Unix seconds. */
  inspectionTimes: { before: number; after: number };
  /** The server's time and uptime at the start of the inspection. */
  clock: { now: number; uptime: number };
  /** Whether the server is a container, which uses its host's clock, and whether its clock is synchronized. */
  sync: { container: boolean; synchronized: boolean };
  files: Map<string, FileFacts>;
  /** The names of the script files installed in /opt/ha-cluster. */
  scripts: string[];
  /** The version hash of the installed scripts, as computed in core/render/scripts.ts. */
  version: string;
  /** Previously deployed files that are now missing. */
  missingManagedFiles: string[];
  /** The set of files (configuration or secrets) whose installation was killed and has not been rolled back yet. */
  interrupted?: string;
  /** The first line of each status file in /run/ha-cluster, such as the VRRP state, by file name. */
  markerFiles: Map<string, string>;
  units: Map<string, UnitFacts>;
  /** Process start times by PID, in Unix seconds. */
  started: Map<number, number>;
  failedUnits: string[];
  /** Free and total capacity per mount: `disk` in KiB, `inodes` as counts. */
  disk: SpaceFacts[];
  inodes: SpaceFacts[];
  /** The current values of the checked sysctls, by name. A name with a wildcard maps to all its distinct values. */
  sysctls: Map<string, string>;
  /** Addresses as `DEVICE ADDRESS/LENGTH`, and default routes as `DEVICE GATEWAY`. */
  addresses: Set<string>;
  routes: Set<string>;
  /** The diff between the rules in /etc/nftables.conf and the loaded rules. */
  firewall: string[];
  packages: Map<string, string>;
  /** Available updates of the packages that unattended-upgrades skips. */
  updates: Map<string, string>;
  /** Packages that require a reboot. */
  reboot: string[];
  /** The PID of the HAProxy worker. Load balancers only. */
  worker?: number;
  /** The number of VRRP advertisements that the firewall dropped during the inspection. */
  droppedAdverts: number;
  listeners: { endpoint: string; program: string }[];
  backends: ServerStatus[];
  /** The servers that an operator has drained on this load balancer. */
  drained: DrainRecord[];
  /** Lines of the operating system's network configuration that contain a VIP, as `FILE:LINE:TEXT`. */
  strayVips: string[];
  sysctlFiles: string[];
  /** The status values reported by the database node. Database servers only. */
  database: Map<string, string>;
  /** The backup status reported by the server. Empty if backups are not configured. */
  backup: Map<string, string>;
  /** The health problems reported by a data store server or a quorum witness. */
  store: string[];
  /** Problems that will make the store server or witness fail later, as `PROBLEM => HINT`. */
  storeWarnings: string[];
}

export type FileFacts =
  | { state: "absent" }
  | { state: "other" }
  /** A regular file. `text` is its content, if modified and not secret. `changed` is a time in Unix seconds. */
  | { state: "present"; mode: string; owner: string; changed: number; isUnchanged: boolean; text?: string };

export interface UnitFacts {
  loaded: boolean;
  active: string;
  enabled: string;
  needsDaemonReload: boolean;
  mainPid: number;
  /** When the systemd unit was started or last reloaded, in Unix seconds. */
  changed: number;
}

export interface SpaceFacts {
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
  const interrupted = lines("interrupted")[0];
  const worker = lines("worker")[0];
  return {
    name,
    inspectionTimes: localTimes,
    clock: { now, uptime },
    sync: { container: lines("sync")[0] !== "none", synchronized: lines("sync").includes("yes") },
    files: parseFileFacts(sections.get("files") ?? []),
    scripts: lines("scripts"),
    version: lines("version")[0] ?? "",
    missingManagedFiles: lines("owned"),
    ...(interrupted === undefined ? {} : { interrupted }),
    markerFiles: pairs("marks"),
    units: parseUnitFacts(sections.get("units") ?? [], booted),
    started: new Map(fields("started").map(([pid, seconds]) => [Number(pid), booted + Number(seconds)])),
    failedUnits: lines("failed"),
    disk: fields("disk").map(parseSpaceFacts),
    inodes: fields("inodes").map(parseSpaceFacts),
    sysctls: pairs("sysctls"),
    addresses: new Set(lines("addresses")),
    routes: new Set(lines("routes")),
    firewall: lines("firewall"),
    packages: new Map(
      fields("packages").flatMap(([key, version, status]) => (status === "installed" ? [[key!, version!]] : [])),
    ),
    updates: pairs("updates"),
    reboot: lines("reboot"),
    ...(worker === undefined ? {} : { worker: Number(worker) }),
    droppedAdverts: fields("dropped").reduce((_, [before, now]) => Number(now) - Number(before), 0),
    listeners: fields("listeners").map(([endpoint, program]) => ({ endpoint: endpoint!, program: program ?? "" })),
    backends: lines("backends").map(parseStatusLine),
    drained: lines("drained").map(parseDrainRecord),
    strayVips: lines("strays"),
    sysctlFiles: lines("sysctlfiles"),
    database: pairs("database"),
    backup: pairs("backup"),
    store: lines("store"),
    storeWarnings: lines("store-warnings"),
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
function parseUnitFacts(lines: readonly string[], booted: number): Map<string, UnitFacts> {
  const blocks = lines.join("\n").split(/\n\n+/);
  return new Map(
    blocks.flatMap((block) => {
      const values = new Map([...block.matchAll(/^(\w+)=(.*)$/gm)].map(([, key, value]) => [key!, value!]));
      const id = values.get("Id");
      if (id === undefined) return [];
      const facts: UnitFacts = {
        loaded: values.get("LoadState") === "loaded",
        active: values.get("ActiveState") ?? "",
        enabled: values.get("UnitFileState") ?? "",
        needsDaemonReload: values.get("NeedDaemonReload") === "yes",
        mainPid: Number(values.get("MainPID") ?? 0),
        changed: booted + Number(values.get("StateChangeTimestampMonotonic")) / 1e6,
      };
      return [[id, facts] as const];
    }),
  );
}

function parseSpaceFacts([mount, total, free]: string[]): SpaceFacts {
  return { mount: mount!, total: Number(total), free: Number(free) };
}
