/** The update status of one server, parsed from the output of `patch.sh ROLE look`. */
export interface ServerUpdateStatus {
  /** The kernel's boot ID, which changes on every boot. */
  boot: string;
  updates: PackageUpdate[];
  /** Packages that are held back, with the reason for each. */
  heldPackages: HeldPackage[];
  /** Packages that an earlier update left partly installed. */
  partlyInstalled: string[];
  /** The cluster daemons on this server that still use replaced binaries, libraries or settings, and will be restarted. */
  daemonsNeedingRestart: string[];
  /** What a database or witness must restart for, if it can do so now. Another restart may follow. */
  requiredRestarts?: string[];
  /** The reasons why the server needs a reboot. Empty if it needs none. */
  rebootReasons: string[];
  /** The apt sources that failed, as "URI SUITE". Their updates are missing. */
  unavailableSources?: string[];
}

export interface PackageUpdate {
  name: string;
  /** The installed version. Absent for a new package, such as the next kernel. */
  from?: string;
  to: string;
  security: boolean;
}

export interface HeldPackage {
  name: string;
  installed: string;
  candidate: string;
  why: string;
}

/** The values of `--reboot`, which controls when a server is rebooted. */
export const REBOOT_POLICIES = ["needed", "always", "never"] as const;
export type RebootPolicy = (typeof REBOOT_POLICIES)[number];

/** Parses the output of `patch.sh ROLE look`. Throws if the output is truncated. */
export function parseServerUpdateStatus(text: string): ServerUpdateStatus {
  const lines = text.trim().split("\n");
  if (lines.at(-1) !== "end") throw new Error("the output of patch.sh is truncated");
  const valuesOf = (key: string): string[] =>
    lines.flatMap((line) => (line.startsWith(`${key} `) ? [line.slice(key.length + 1)] : []));
  const fieldsOf = (key: string): string[][] => valuesOf(key).map((line) => line.split(" "));
  return {
    boot: valuesOf("boot")[0] ?? "",
    updates: fieldsOf("update").map(([name, from, to, origin]) => ({
      name: name!,
      ...(from === "-" ? {} : { from: from! }),
      to: to!,
      security: origin === "security",
    })),
    heldPackages: fieldsOf("held").map(([name, installed, candidate, ...why]) => ({
      name: name!,
      installed: installed!,
      candidate: candidate!,
      why: why.join(" "),
    })),
    partlyInstalled: fieldsOf("half").map(([name]) => name!),
    daemonsNeedingRestart: [
      ...new Set(fieldsOf("stale").flatMap(([owner, program]) => (owner === "own" ? [program!] : []))),
    ],
    ...(valuesOf("restart").length > 0 && { requiredRestarts: valuesOf("restart") }),
    rebootReasons: valuesOf("reboot"),
    unavailableSources: valuesOf("unavailable"),
  };
}

/** Whether the server needs an update, a daemon restart or a reboot. Other servers are skipped. */
export function needsPatching(
  {
    updates,
    partlyInstalled,
    daemonsNeedingRestart: stale,
    requiredRestarts,
    rebootReasons: reboot,
  }: ServerUpdateStatus,
  rebootPolicy: RebootPolicy,
): boolean {
  if (updates.length > 0 || partlyInstalled.length > 0 || stale.length > 0 || requiredRestarts) return true;
  return rebootPolicy === "always" || (rebootPolicy === "needed" && reboot.length > 0);
}
