import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { RUNTIMES } from "../../../../core/tiers/app/runtimes.ts";
import { DATABASE_ENGINES } from "../../../../core/tiers/database/engines.ts";
import { STORES } from "../../../../core/tiers/store/stores.ts";

/** Paths that may name a specific runtime, engine or store: tests, docs, tooling and example stack files. */
const EXEMPT_PATHS = [
  "test",
  "docs",
  "dev/bench",
  "dev/lab",
  "toolchain",
  "*.md",
  "Pulumi.*",
  "commands/init/templates",
  "package-lock.json",
  // These describe software that ha-cluster need not manage: any backend's URLs, and an operator's own check scripts.
  "core/tiers/balancer/render/pathAliases.ts",
  "commands/init/adopt/extractSecrets.ts",
  // Looks for the data of software that somebody else installed.
  "core/hosts/on-demand/empty-host.sh",
];

test("no file outside core/tiers/ names a specific runtime, database engine or store", () => {
  assert.match(grepTierNames(), /^core\/tiers\//m);
  assert.equal(grepTierNames("core/tiers"), "");
});

function grepTierNames(...elsewhere: string[]): string {
  // A server can be a container too.
  const runtimes = Object.keys(RUNTIMES).filter((name) => name !== "container");
  const names = [...runtimes, ...Object.keys({ ...DATABASE_ENGINES, ...STORES }), "mariadb", "mysql"].join("|");
  const but = [...EXEMPT_PATHS, ...elsewhere].map((path) => `:!${path}`);
  const { status, stdout, stderr } = spawnSync(
    "git",
    ["grep", "--untracked", "-inE", `\\b(${names})\\b`, "--", ...but],
    {
      cwd: `${import.meta.dirname}/../../../..`,
      encoding: "utf8",
    },
  );
  assert.ok(status === 0 || status === 1, stderr);
  return stdout;
}
