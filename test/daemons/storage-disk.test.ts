import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { ROOT } from "../../dev/harness/lab/paths.ts";
import { temporaryFolder } from "../support/folder.ts";

/* Runs the check of a dedicated host's data disk on loop devices. */

const SCRIPT = join(ROOT, "core/tiers/storage/server/check-disk.sh");
const OWN_UUID = "0c1e5a0e-6d0b-4c56-8f0a-3b1f1d2e4a77";
const MKFS = "mkfs.ext4 -q -J size=4";
/** The magic number of a crashed node, at its place in DRBD 8.4's superblock in the last 4 KiB. */
const MARK_AS_CRASHED = `printf '\\203\\164\\002\\154' | dd of=$DISK bs=1 seek=$(((1 << 30) - 4036)) conv=fsync status=none`;

/** Creates a 1 GiB loop device. Returns a shell, in which `check [SIZE]` prints the verdict on that device. */
function createDisk(t: TestContext): (script: string) => string {
  const folder = temporaryFolder();
  const env = { PATH: "/usr/sbin:/usr/bin:/sbin:/bin", DISK: "" };
  const check = `check() { ${SCRIPT} $DISK ${OWN_UUID} "\${1:-1}"; }`;
  const sh = (script: string): string =>
    execFileSync("unshare", ["--mount", "sh", "-ec", `${check}\n${script}`], {
      cwd: folder.path,
      env,
      encoding: "utf8",
    }).trim();
  env.DISK = sh("truncate -s 1G image && losetup --find --show image");
  t.after(() => {
    sh("losetup --detach $DISK");
    folder.remove();
  });
  return sh;
}

for (const [what, prepare] of [
  ["an empty disk", ":"],
  ["this cluster's data", `${MKFS} -U ${OWN_UUID} $DISK`],
  ["this cluster's data after a crash", `${MKFS} -U ${OWN_UUID} $DISK 1000M; ${MARK_AS_CRASHED}`],
  ["a disk that was erased as the message suggests", `${MKFS} $DISK; wipefs -q --all $DISK`],
] as const)
  test(`accepts ${what}`, (t) => assert.equal(createDisk(t)(`${prepare}; check`), ""));

for (const [what, prepare, cause] of [
  ["another file system", `${MKFS} $DISK`, /^has data on \S+ \(ext4\)\|.*wipefs --all/],
  ["a partition table", "printf '\\125\\252' | dd of=$DISK bs=1 seek=510 status=none", /\(dos\)/],
  ["swap space, even with the cluster's UUID", `mkswap -q -U ${OWN_UUID} $DISK`, /\(swap\)/],
  ["DRBD metadata that wipefs does not find", MARK_AS_CRASHED, /another cluster's DRBD data/],
] as const)
  test(`refuses ${what}, and writes nothing`, (t) => {
    const sh = createDisk(t);
    const before = sh(`${prepare}; sync $DISK; stat -c %y image`);
    assert.match(sh("check"), cause);
    assert.equal(sh("sync $DISK; stat -c %y image"), before);
  });

test("refuses a disk that is too small, missing or mounted", (t) => {
  const sh = createDisk(t);
  assert.match(sh("check 2"), /^has only 1 GiB/);
  assert.match(sh("DISK=image; check"), /^has no disk/);
  assert.match(sh(`${MKFS} -U ${OWN_UUID} $DISK; mkdir m; mount $DISK m; check`), /^is using/);
});
