import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { ROOT } from "../../../../../dev/harness/lab/paths.ts";
import { renderAutoUpgradeExclusions } from "../../../../../core/push/render/updates.ts";
import { RUNTIMES } from "../../../../../core/tiers/app/runtimes.ts";
import { temporaryFolder } from "../../../../support/folder.ts";
import { prepareRoleScripts } from "../../../../support/role.ts";

const folder = temporaryFolder();
after(() => folder.remove());

function sh(script: string): string[] {
  const { stdout, stderr } = spawnSync("sh", ["-euc", script], { encoding: "utf8" });
  assert.equal(stderr, "");
  return stdout.trim().split("\n");
}

/** Whether unattended-upgrades skips a package. It matches each pattern against the start of the name. */
function isExcludedFromUpdates(name: string, held: readonly string[] = []): boolean {
  const text = renderAutoUpgradeExclusions(held).find(({ path }) => path.endsWith("/52ha-cluster"))!.text;
  return [...text.matchAll(/^ +"(.*)";$/gm)].some(([, expression]) => new RegExp(`^(?:${expression!})`).test(name));
}

/** Dependencies that each runtime's packages install on Debian 12. */
const RUNTIME_DEPENDENCIES: Record<string, string[]> = {
  java: ["libtomcat10-java", "libeclipse-jdt-core-java", "openjdk-17-jre-headless"],
  php: ["php8.2-fpm", "php8.2-opcache", "apache2-data"],
  python: ["python3.11-minimal", "libpython3.11-stdlib", "python3-gunicorn"],
  rails: ["ruby-rack", "ruby-nio4r", "ruby3.1", "libruby3.1", "rake"],
};
/** Packages that may update automatically: data, or code that stays loaded and that `ha-cluster patch` finds stale. */
const AUTO_UPDATED_PACKAGES = ["libssl3", "libc6", "openssh-server", "linux-image-amd64", "media-types"];

for (const [name, { heldPackages: held }] of Object.entries(RUNTIMES).filter(([, each]) => !each.runsImages))
  test(`${name}: the runtime's packages are excluded from automatic updates, but only on servers that use the runtime`, () => {
    const script = join(ROOT, "core", "tiers", "app", name, `runtime-${name}.sh`);
    const needed = sh(`app_database_driver() { printf '%s\\n' "$@"; }; . ${script}; ${name}_packages`).filter(
      (each) => !AUTO_UPDATED_PACKAGES.includes(each),
    );
    for (const each of [...needed, ...RUNTIME_DEPENDENCIES[name]!])
      assert.deepEqual([isExcludedFromUpdates(each, held), isExcludedFromUpdates(each)], [true, false], each);
    for (const each of AUTO_UPDATED_PACKAGES) assert.ok(!isExcludedFromUpdates(each, held), each);
  });

test("application workers count as role daemons, so that patching restarts them", () => {
  for (const name of ["queue", "mail-out"]) writeFileSync(join(folder.path, `app-worker-${name}.service`), "");
  const role = prepareRoleScripts("app-server", folder.path);
  const daemons = (prefix: string): string[] =>
    sh(`${role}; WORKER_UNIT_PREFIX=${folder.path}/${prefix}; app_server_daemons`);
  assert.deepEqual(daemons("app-worker-"), ["app", "app-worker-mail-out", "app-worker-queue"]);
  assert.deepEqual(daemons("none-"), ["app"]);
});
