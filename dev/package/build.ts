// Builds dist/, the content of the npm package, because Node.js refuses TypeScript under node_modules. npm runs this as
// the `prepare` script. dist/ mirrors the source tree, so relative paths work in both.
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { PACKAGE_ROOT } from "../../clients/project.ts";
import { buildStackFileSchema } from "./jsonSchema.ts";
import { renderDeclarations } from "./renderDeclarations.ts";

const DIST = join(PACKAGE_ROOT, "dist");

/** Sources that tsc compiles, documentation, tests, caches and hidden files. */
const NOT_COPIED = /\.(ts|md)$|^bin\.js$|_test\.go$|^test\.sh$|^__pycache__$|^\./;

/** `npm ci` and `npm install` in a checkout also run `prepare`, but a checkout runs from its sources. */
function isInstallInCheckout(): boolean {
  const { npm_command: command = "", npm_config_local_prefix: project = "." } = process.env;
  return ["ci", "install"].includes(command) && realpathSync(project) === realpathSync(PACKAGE_ROOT);
}

function compile(): void {
  const args = ["node_modules/typescript/bin/tsc", "--project", "tsconfig.build.json"];
  execFileSync(process.execPath, args, { cwd: PACKAGE_ROOT, stdio: "inherit" });
}

/** Copies the files that are read at run time: server scripts, samples, templates and the Pulumi installer. */
function copyAssets(): void {
  const filter = (path: string): boolean => !NOT_COPIED.test(basename(path));
  for (const name of ["commands", "core", "toolchain", "Pulumi.yaml"])
    cpSync(join(PACKAGE_ROOT, name), join(DIST, name), { recursive: true, filter });
}

function writeTypes(): void {
  mkdirSync(join(DIST, "types"));
  writeFileSync(join(DIST, "types/api.d.ts"), renderDeclarations());
  // Under `module: node16`, TypeScript lets a CommonJS program import only CommonJS types. ES modules can import both.
  writeFileSync(join(DIST, "types/package.json"), JSON.stringify({ type: "commonjs" }));
}

if (!isInstallInCheckout()) {
  rmSync(DIST, { recursive: true, force: true });
  compile();
  copyAssets();
  writeTypes();
  writeFileSync(join(DIST, "stack.schema.json"), JSON.stringify(buildStackFileSchema(), undefined, 2));
}
