import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { readNodeFiles } from "../../../../core/scripts/readNodeFiles";
import { temporaryFolder } from "../../../support/folder";

const folder = temporaryFolder();
after(() => folder.remove());

const { scripts } = readNodeFiles();
for (const name of ["release-room.sh", "common.sh", "take-release.sh"])
  writeFileSync(join(folder.path, name), scripts[name]!);
mkdirSync(join(folder.path, "bin"));

const SPARE = 102400;

/** What is said of a release of 1000 KiB, packed 400, where the home of the login and /srv are on disks with so many KiB left. */
function refusal(home: [disk: string, free: number], srv: [disk: string, free: number]): string {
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

test("a release has room packed and unpacked, and some is left, or it is refused with what is missing and where", () => {
  assert.equal(refusal(["/", SPARE + 1400], ["/", SPARE + 1400]), "");
  const whole = refusal(["/", SPARE + 1399], ["/", SPARE + 1399]);
  assert.match(whole, /^no room for the release: it takes 1000 KiB, 400 more while it is packed/);
  assert.match(whole, /^ {4}\/: 1 KiB, beside 103799 that are left\nMake some \(du -sk .*then pulumi up again$/m);
});

test("disks of their own are looked at each", () => {
  assert.equal(refusal(["/home", 400], ["/", SPARE + 1000]), "");
  assert.match(refusal(["/home", 399], ["/", SPARE + 1000]), /^ {4}\/home: 1 KiB, beside 399 that are left\nMake/m);
  assert.match(refusal(["/home", 400], ["/", 5000]), new RegExp(`^ {4}/: ${SPARE - 4000} KiB, .*\nMake`, "m"));
});
