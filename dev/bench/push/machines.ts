import { createHash } from "node:crypto";
import type { Fleet } from "../../../clients/ssh/fleet.ts";
import { until } from "../../../clients/process/poll.ts";
import type { BenchmarkServer } from "./files.ts";
import { type ConfigVariant, applyConfigVariant } from "./variant.ts";

/** Throws unless every deployed file has the content and mode that the given configuration variant specifies. */
export async function assertFilesMatchVariant(
  fleet: Fleet,
  machines: readonly BenchmarkServer[],
  variant: ConfigVariant,
): Promise<void> {
  const mismatchesByServer = await Promise.all(
    machines.map(async ({ hostname, files }) => {
      const expected = files.map((file) =>
        formatChecksumLine(applyConfigVariant(file, variant).text, file.mode, file.path),
      );
      const script = `for file in ${files.map((file) => file.path).join(" ")}; do
        echo "$(sha256sum <"$file" | cut -d ' ' -f 1) 0$(stat -c '%a %U:%G' "$file") $file"
      done`;
      const found = (await fleet.runOrThrow(hostname, script)).trim().split("\n");
      return expected.filter((each) => !found.includes(each)).map((each) => `${hostname}: ${each.split(" ").at(-1)!}`);
    }),
  );
  const mismatches = mismatchesByServer.flat();
  if (mismatches.length > 0) throw new Error(`these files do not match variant "${variant}": ${mismatches.join(", ")}`);
}

function formatChecksumLine(text: string, mode: string, path: string): string {
  return `${createHash("sha256").update(text).digest("hex")} ${mode} root:root ${path}`;
}

/**
 * Gives every run the same starting point: VRRP is stable, no load balancer is in maintenance, and the VIPs are on the
 * load balancer that is updated last. Each run therefore hands them over exactly once.
 */
export async function resetVrrpState(fleet: Fleet): Promise<void> {
  const balancers = fleet.listServers("load-balancer");
  const preferredMaster = balancers[0]!;
  await waitForStableVrrp(fleet, balancers);
  if ((await listVrrpMasters(fleet, balancers)).join() === preferredMaster) return;
  // Put the other load balancers into maintenance mode, because `preferredMaster` has a lower VRRP priority than any
  // healthy backup while it drains connections.
  const onOthers = (script: string): Promise<string[]> =>
    Promise.all(balancers.slice(1).map((name) => fleet.runOrThrow(name, script)));
  try {
    await onOthers(": >/run/ha-cluster/maintenance");
    await until(
      `the VIPs on ${preferredMaster}`,
      () => listVrrpMasters(fleet, balancers),
      (names) => names.join() === preferredMaster,
    );
  } finally {
    await onOthers("rm -f /run/ha-cluster/maintenance");
  }
  await waitForStableVrrp(fleet, balancers);
}

/** Waits until one load balancer is the VRRP master, all others are backups, and none is in maintenance mode. */
async function waitForStableVrrp(fleet: Fleet, balancers: readonly string[]): Promise<void> {
  const script = "cat /run/ha-cluster/group-VG_1; [ ! -e /run/ha-cluster/maintenance ] || echo maintenance";
  await until(
    "one master, the others backup",
    async () =>
      (await Promise.all(balancers.map((name) => fleet.runOrThrow(name, script)))).map((text) => text.trim()).sort(),
    (states) => states.join() === [...balancers.slice(1).map(() => "BACKUP"), "MASTER"].join(),
    { seconds: 60 },
  );
}

async function listVrrpMasters(fleet: Fleet, balancers: readonly string[]): Promise<string[]> {
  const states = await Promise.all(balancers.map((name) => fleet.runOrThrow(name, "cat /run/ha-cluster/group-VG_1")));
  return balancers.filter((_, index) => states[index]!.trim() === "MASTER");
}
