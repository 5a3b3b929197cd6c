// Builds dist/, the content of the npm package. npm runs this as the `prepare` script.
//
// dist/ mirrors the source tree, so paths relative to __dirname work in both. tsc compiles whatever api.ts and commands/ import.
const { execFileSync } = require("node:child_process");
const { cpSync, readdirSync, realpathSync, rmSync, writeFileSync } = require("node:fs");
const { basename, join } = require("node:path");

const ROOT = join(__dirname, "..");
const DIST = join(ROOT, "dist");

/** Sources that tsc compiles, documentation, tests, caches and hidden files. */
const NOT_COPIED = /\.(ts|md)$|^(bin|buildPackage)\.js$|_test\.go$|^test\.sh$|^__pycache__$|^\./;

/** `npm ci` and `npm install` in a checkout also run `prepare`, but a checkout runs from its sources. */
function isInstallInCheckout() {
  const { npm_command: command, npm_config_local_prefix: project = "." } = process.env;
  return ["ci", "install"].includes(command) && realpathSync(project) === realpathSync(ROOT);
}

function compile() {
  const args = [require.resolve("typescript/bin/tsc"), "--project", join(ROOT, "tsconfig.build.json")];
  execFileSync(process.execPath, args, { stdio: "inherit" });
}

/** Copies the files that are read at run time: server scripts, samples, templates and the Pulumi installer. */
function copyAssets() {
  const compiledFolders = readdirSync(DIST, { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && entry.name !== "lab")
    .map(({ name }) => name);
  const filter = (path) => !NOT_COPIED.test(basename(path));
  for (const name of [...compiledFolders, "toolchain", "Pulumi.yaml"])
    cpSync(join(ROOT, name), join(DIST, name), { recursive: true, filter });
}

function writeStackFileSchema() {
  const print = (...args) => execFileSync(process.execPath, [join(DIST, "cli", "printSchema.js"), ...args]);
  writeFileSync(join(DIST, "stack.schema.json"), print());
  writeFileSync(join(DIST, "program", "haClusterArgs.d.ts"), print("--typescript"));
}

if (!isInstallInCheckout()) {
  rmSync(DIST, { recursive: true, force: true });
  compile();
  copyAssets();
  writeStackFileSchema();
}
