import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { ROOT } from "../../../../../dev/harness/lab/paths.ts";
import { renderAutoUpgradeExclusions } from "../../../../../core/push/render/updates.ts";
import { temporaryFolder } from "../../../../support/folder.ts";

const folder = temporaryFolder();
after(() => folder.remove());
const PATH = `${folder.path}:${process.env.PATH}`;

/** Runs `install_package_updates` with an apt upgrade that succeeds or fails, and returns the calls that it made. */
function update(upgraded: boolean): string[] {
  writeFileSync(join(folder.path, "apt-get"), '#!/bin/sh\necho "$*"\nexit 1\n', { mode: 0o755 });
  const script = `INCOMING=/nowhere; . ${join(ROOT, "core/push/server/updates.sh")}
    for name in packages_block_role_daemons repair_broken_packages packages_allow_daemon_starts; do eval "$name() { :; }"; done
    packages_run_apt() { echo "$*"; ${upgraded}; }
    fail_with_package_log() { echo failed; exit 1; }
    install_package_updates`;
  const { status, stdout } = spawnSync("sh", ["-euc", script], { encoding: "utf8", env: { PATH } });
  assert.equal(status, upgraded ? 0 : 1);
  return stdout.trim().split("\n");
}

test("the apt cache is cleaned only after a successful upgrade, and a failure to clean it is ignored", () => {
  const upgrade = "-o Dir::Etc::preferences=/nowhere/preferences upgrade --with-new-pkgs";
  assert.deepEqual(update(true), [upgrade, "clean"]);
  assert.deepEqual(update(false), [upgrade, "failed"]);
});

/** A dpkg-query stub: nftables is on hold, and only the configuration files of mariadb-server remain. */
const DPKG = `#!/bin/sh
printf 'install installed %s\\n' keepalived haproxy haproxyctl galera-4 libssl3 libssl-dev
echo hold installed nftables
echo deinstall config-files mariadb-server
`;

/** An apt-cache stub: version 1 is installed. The candidate is 2, except for galera-4 (1) and libssl3 (0). */
const APT = `#!/bin/sh
shift
for name; do
    case $name in galera-4) newest=1 ;; libssl3) newest=0 ;; *) newest=2 ;; esac
    printf '%s:\\n  Installed: 1\\n  Candidate: %s\\n' $name $newest
done
`;

test("an update is reported as pending if the package is excluded from unattended-upgrades and is neither pinned nor held", () => {
  writeFileSync(join(folder.path, "dpkg-query"), DPKG, { mode: 0o755 });
  writeFileSync(join(folder.path, "apt-cache"), APT, { mode: 0o755 });
  writeFileSync(join(folder.path, "packages"), "keepalived 1\n");
  const inspect = readFileSync(join(ROOT, "commands/verify/inspect/inspect.sh"), "utf8");
  const [defined] = /^list_pending_updates\(\) \{[^]*?^\}$/m.exec(inspect)!;
  const script = defined.replace("/etc/ha-cluster", folder.path).replace("/etc/apt/apt.conf.d", folder.path);
  const waiting = (text: string): string => {
    writeFileSync(join(folder.path, "52ha-cluster"), text);
    const env = { PATH, WORK: folder.path };
    const { stdout, stderr, status } = spawnSync("sh", ["-euc", `${script}\nlist_pending_updates`], {
      encoding: "utf8",
      env,
    });
    assert.equal(status, 0, stderr);
    return stdout;
  };
  const [unattended] = renderAutoUpgradeExclusions(["^libssl"]);
  assert.equal(waiting(unattended!.text), "haproxy 2\nlibssl-dev 2\n");
  assert.equal(waiting(""), "");
});
