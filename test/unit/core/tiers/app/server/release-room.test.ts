import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { readNodeFiles } from "../../../../../../core/push/readNodeFiles.ts";
import { temporaryFolder } from "../../../../../support/folder.ts";

const folder = temporaryFolder();
after(() => folder.remove());

const { scripts } = readNodeFiles();
for (const name of ["release-room.sh", "common.sh", "take-release.sh"])
  writeFileSync(join(folder.path, name), scripts[name]!);
mkdirSync(join(folder.path, "bin"));

const RESERVE_KIB = 102400;

/** Returns the disk space error for a 1000 KiB release (400 KiB packed), given the free KiB in $HOME and /srv. */
function diskSpaceError(home: [disk: string, free: number], srv: [disk: string, free: number]): string {
  const line = ([disk, free]: [string, number]): string => `/dev/vda1 9999999 1 ${free} 1% ${disk}`;
  const df = `#!/bin/sh\necho Filesystem\ncase $2 in /srv* | /) echo '${line(srv)}' ;; *) echo '${line(home)}' ;; esac\n`;
  writeFileSync(join(folder.path, "bin", "df"), df, { mode: 0o755 });
  const { status, stderr } = spawnSync("sh", ["release-room.sh", "shop-1", "400", "1000", ".ha-cluster-release"], {
    cwd: folder.path,
    encoding: "utf8",
    env: { ...process.env, PATH: `${join(folder.path, "bin")}:${process.env["PATH"]!}` },
  });
  assert.equal(status === 0, stderr === "", stderr);
  return stderr;
}

test("a release needs space for its archive, its files and a reserve, and the error names the disk and the shortfall", () => {
  assert.equal(diskSpaceError(["/", RESERVE_KIB + 1400], ["/", RESERVE_KIB + 1400]), "");
  const whole = diskSpaceError(["/", RESERVE_KIB + 1399], ["/", RESERVE_KIB + 1399]);
  assert.match(whole, /^not enough disk space for the release: it needs 1000 KiB, plus 400 KiB for its archive/);
  assert.match(
    whole,
    /^ {4}\/: needs 1 KiB more than the 103799 KiB available\nFree some space \(du -sk .*then run pulumi up again$/m,
  );
});

test("the home directory and /srv are checked separately if they are on different disks", () => {
  assert.equal(diskSpaceError(["/home", 400], ["/", RESERVE_KIB + 1000]), "");
  assert.match(
    diskSpaceError(["/home", 399], ["/", RESERVE_KIB + 1000]),
    /^ {4}\/home: needs 1 KiB more than the 399 KiB available\nFree/m,
  );
  assert.match(
    diskSpaceError(["/home", 400], ["/", 5000]),
    new RegExp(`^ {4}/: needs ${RESERVE_KIB - 4000} KiB more .*\nFree`, "m"),
  );
});
