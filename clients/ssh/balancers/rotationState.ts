/** The status of one server in one HAProxy backend on one load balancer. */
export interface BackendServerStatus {
  backend: string;
  server: string;
  /**
   * The HAProxy status: `UP`, `UP 1/2`, `DOWN`, `DRAIN`, `MAINT` or `no check`. `DRAIN 0%` means that the agent check
   * set the weight to 0.
   */
  status: string;
  /** The number of active and queued requests or connections. */
  open: number;
  /** Seconds since the backend server's HAProxy status last changed. */
  since: number;
  /** The result of the last health check, as reported by HAProxy. */
  check: string;
}

/** The record that load balancers store when an operator drains a server. See core/tiers/balancer/server/rotation.sh. */
export interface DrainRecord {
  server: string;
  /** When the server was drained, in ISO 8601 format with whole seconds. */
  since: string;
  /** The operator who drained the server, such as `ann@admin1`. */
  who: string;
  /** The cloud ID of the server at the time it was drained, or `-` if unknown. */
  machine: string;
}

export interface RotationState {
  backendServers: BackendServerStatus[];
  drained: DrainRecord[];
  /** Connections still held by HAProxy processes from before a reload, by server name. */
  oldProcessConnections: Map<string, number>;
}

/**
 * Parses the output of `rotation.sh show`.
 *
 * @throws if the output is truncated
 */
export function parseRotationState(text: string): RotationState {
  const lines = text.trimEnd().split("\n");
  if (lines.at(-1) !== "@end") throw new Error("the output of rotation.sh is truncated");
  const section = (name: string): string[] => {
    const rest = lines.slice(lines.indexOf(`@${name}`) + 1);
    return rest.slice(
      0,
      rest.findIndex((line) => line.startsWith("@")),
    );
  };
  const [header = "", ...rows] = section("servers").filter((line) => line !== "");
  const columns = header.replace(/^# /, "").split(",");
  const entries = rows.map((row) => parseBackendServerStatus(columns, parseCsvRow(row)));
  return {
    backendServers: entries,
    // Ignore drain records of removed servers. The next deployment that changes HAProxy's configuration deletes them.
    drained: section("drained")
      .map(parseDrainRecord)
      .filter(({ server }) => entries.some((entry) => entry.server === server)),
    oldProcessConnections: new Map(section("earlier").map((line) => [line.split(" ")[0]!, Number(line.split(" ")[1])])),
  };
}

/** Parses one line of a load balancer's list of drained servers. */
export function parseDrainRecord(line: string): DrainRecord {
  const [server = "", since = "", who = "", machine = "-"] = line.split(" ");
  return { server, since, who, machine };
}

export function isUp({ status }: BackendServerStatus): boolean {
  return /^(UP|no check)/.test(status);
}

/** Whether the server is in HAProxy's maintenance mode, which is how outliers.pl takes it out of rotation. */
export function isEjected({ status }: { status: string }): boolean {
  return status === "MAINT";
}

/** Says where to find out why a server is ejected. */
export function formatEjectionHint(balancer: string): string {
  return `it fails or delays requests that its peers serve, and returns once that ends. For details, run: ha-cluster ssh ${balancer} sudo journalctl -u ha-cluster-outliers`;
}

/** Parses one row of HAProxy's statistics CSV. Columns are found by name, because new HAProxy versions add some. */
function parseBackendServerStatus(columns: readonly string[], cells: readonly string[]): BackendServerStatus {
  const cell = (name: string): string => cells[columns.indexOf(name)] ?? "";
  // While the next check is running, HAProxy marks the last status with a star and resets its code to 0.
  const checkDetails = [
    cell("check_status").replace(/^\* /, ""),
    cell("check_code").replace(/^0$/, ""),
    cell("last_chk"),
  ];
  return {
    backend: cell("pxname"),
    server: cell("svname"),
    status:
      cell("status").startsWith("UP") && cell("weight") === "0" ? "DRAIN 0%" : cell("status").replace(" (agent)", ""),
    open: Number(cell("qcur")) + Number(cell("scur")),
    since: Number(cell("lastchg")),
    check: checkDetails.filter((word) => word !== "").join(" "),
  };
}

/** Splits a CSV row. HAProxy quotes fields that may contain a comma. */
function parseCsvRow(row: string): string[] {
  return [...row.matchAll(/(?:^|,)(?:"((?:[^"]|"")*)"|([^,]*))/g)].map(
    ([, quoted, plain]) => quoted?.replaceAll('""', '"') ?? plain ?? "",
  );
}
