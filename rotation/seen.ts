/** What one load balancer's haproxy does with a server in one of its backends. */
export interface Place {
  backend: string;
  server: string;
  /** As haproxy says it: `UP`, `UP 1/2`, `DOWN`, `DRAIN`, `MAINT`, `no check`; `DRAIN 0%` by its agent. */
  status: string;
  /** Requests, or connections, that are there now or wait for it. */
  open: number;
  /** Seconds since its status changed. */
  since: number;
  /** What its last check found, in haproxy's words. */
  check: string;
}

/** An operator's wish, as load balancers keep it; see node/balancer/rotation.sh. */
export interface Drained {
  server: string;
  /** ISO 8601, to the second. */
  since: string;
  /** E.g. `ann@admin1`. */
  who: string;
  /** The cloud's id of the server it was; `-` where nobody knows any. */
  machine: string;
}

export interface Rotation {
  places: Place[];
  drained: Drained[];
  /** Connections that processes from before a reload still have, by server. */
  earlier: Map<string, number>;
}

/**
 * Reads what `rotation.sh show` says.
 *
 * @throws when the answer was cut
 */
export function rotationOf(text: string): Rotation {
  const lines = text.trimEnd().split("\n");
  if (lines.at(-1) !== "@end") throw new Error("the answer was cut off");
  const section = (name: string): string[] => {
    const rest = lines.slice(lines.indexOf(`@${name}`) + 1);
    return rest.slice(
      0,
      rest.findIndex((line) => line.startsWith("@")),
    );
  };
  const [header = "", ...rows] = section("servers").filter((line) => line !== "");
  const columns = header.replace(/^# /, "").split(",");
  const places = rows.map((row) => placeOf(columns, cellsOf(row)));
  return {
    places,
    // What is noted of one that has left goes with the next push that changes haproxy.
    drained: section("drained")
      .map(drainedOf)
      .filter(({ server }) => places.some((place) => place.server === server)),
    earlier: new Map(section("earlier").map((line) => [line.split(" ")[0]!, Number(line.split(" ")[1])])),
  };
}

/** A line of what load balancers keep. */
export function drainedOf(line: string): Drained {
  const [server = "", since = "", who = "", machine = "-"] = line.split(" ");
  return { server, since, who, machine };
}

export function isUp({ status }: Place): boolean {
  return /^(UP|no check)/.test(status);
}

/** By their names: releases have more and more of them. */
function placeOf(columns: readonly string[], cells: readonly string[]): Place {
  const cell = (name: string): string => cells[columns.indexOf(name)] ?? "";
  const found = [cell("check_status").replace(/^\* /, ""), cell("check_code"), cell("last_chk")];
  return {
    backend: cell("pxname"),
    server: cell("svname"),
    status:
      cell("status").startsWith("UP") && cell("weight") === "0" ? "DRAIN 0%" : cell("status").replace(" (agent)", ""),
    open: Number(cell("qcur")) + Number(cell("scur")),
    since: Number(cell("lastchg")),
    check: found.filter((word) => word !== "").join(" "),
  };
}

/** Of a line of CSV; haproxy quotes what may have a comma. */
function cellsOf(row: string): string[] {
  return [...row.matchAll(/(?:^|,)(?:"((?:[^"]|"")*)"|([^,]*))/g)].map(
    ([, quoted, plain]) => quoted?.replaceAll('""', '"') ?? plain ?? "",
  );
}
