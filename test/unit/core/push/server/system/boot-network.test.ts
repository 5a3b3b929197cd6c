import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { ROOT } from "../../../../../../dev/harness/lab/paths.ts";
import { temporaryFolder } from "../../../../../support/folder.ts";

const folder = temporaryFolder();
after(() => folder.remove());

test("rolling back the first push unmasks systemd-networkd, and rolling back a later push does not", () => {
  const unmasked = (ours: boolean): boolean => {
    const script = `STATE=${folder.path}; . ${join(ROOT, "core/push/server/system/boot-network.sh")}
      is_managed_file() { ${ours}; }
      systemctl() { echo "$*"; }
      restore_boot_network`;
    const { status, stdout, stderr } = spawnSync("sh", ["-euc", script], { encoding: "utf8" });
    assert.deepEqual([status, stderr], [0, ""]);
    return /^-q unmask .*systemd-networkd\.service/.test(stdout);
  };
  assert.equal(unmasked(false), false, "networkd never managed this server");
  writeFileSync(join(folder.path, "networkd"), "");
  assert.deepEqual([unmasked(false), unmasked(true)], [true, false]);
});
