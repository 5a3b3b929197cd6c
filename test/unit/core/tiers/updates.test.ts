import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { ROOT } from "../../../../clients/lab/paths";
import { updateExclusionFiles } from "../../../../core/render/updates";
import { RUNTIMES } from "../../../../core/tiers/app/runtimes";
import { temporaryFolder } from "../../../support/folder";
import { sourcedRole } from "../../../support/role";

const folder = temporaryFolder();
after(() => folder.remove());

function sh(script: string): string[] {
  const { stdout, stderr } = spawnSync("sh", ["-euc", script], { encoding: "utf8" });
  assert.equal(stderr, "");
  return stdout.trim().split("\n");
}

/** Whether unattended-upgrades leaves a package alone: it tries each expression from the start of the name. */
function left(name: string, held: readonly string[] = []): boolean {
  const text = updateExclusionFiles(held).find(({ path }) => path.endsWith("/52ha-cluster"))!.text;
  return [...text.matchAll(/^ +"(.*)";$/gm)].some(([, expression]) => new RegExp(`^(?:${expression!})`).test(name));
}

/** Of Debian 12, what the packages bring that a runtime names. */
const BROUGHT: Record<string, string[]> = {
  java: ["libtomcat10-java", "libeclipse-jdt-core-java", "openjdk-17-jre-headless"],
  php: ["php8.2-fpm", "php8.2-opcache", "apache2-data"],
  python: ["python3.11-minimal", "libpython3.11-stdlib", "python3-gunicorn"],
  rails: ["ruby-rack", "ruby-nio4r", "ruby3.1", "libruby3.1", "rake"],
};
/** No code, or a library that stays in memory as it was loaded, of which `npm run patch` sees that it was replaced. */
const OTHERS = ["libssl3", "libc6", "openssh-server", "linux-image-amd64", "media-types"];

for (const [name, { heldPackages: held }] of Object.entries(RUNTIMES))
  test(`${name}: nothing but \`npm run patch\` updates what an application runs on, and that only where one does`, () => {
    const script = join(ROOT, "core", "tiers", "app", name, `runtime-${name}.sh`);
    const needed = sh(`app_driver() { printf '%s\\n' "$@"; }; . ${script}; ${name}_packages`).filter(
      (each) => !OTHERS.includes(each),
    );
    for (const each of [...needed, ...BROUGHT[name]!])
      assert.deepEqual([left(each, held), left(each)], [true, false], each);
    for (const each of OTHERS) assert.ok(!left(each, held), each);
  });

test("an application's workers are its daemons: they stop for an update, and start on what it brought", () => {
  for (const name of ["queue", "mail-out"]) writeFileSync(join(folder.path, `app-worker-${name}.service`), "");
  const role = sourcedRole("app-server", folder.path);
  const daemons = (prefix: string): string[] => sh(`${role}; WORKERS=${folder.path}/${prefix}; app_server_daemons`);
  assert.deepEqual(daemons("app-worker-"), ["app", "app-worker-mail-out", "app-worker-queue"]);
  assert.deepEqual(daemons("none-"), ["app"]);
});
