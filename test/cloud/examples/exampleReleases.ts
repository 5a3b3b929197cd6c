import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { findImage } from "../../machines/harness/image.ts";
import {
  buildAptArchive,
  buildCachedFolder,
  buildWheelIndex,
  EXAMPLES_RELEASE,
  installOnHostUnless,
} from "./downloads.ts";
import { buildFromReadme } from "./buildFromReadme.ts";
import { EXAMPLES } from "./exampleStack.ts";

/** The examples' `packages`, and those that ha-cluster adds for `dependencies`, `asgi` and `static`. */
const PACKAGES = [
  ...["build-essential", "pkgconf", "python3-dev", "libmariadb-dev", "redmine", "redmine-mysql", "dbconfig-no-thanks"],
  ...["python3-venv", "python3-uvicorn", "nginx"],
];

const WAGTAIL_WHEELS = join(import.meta.dirname, "wagtail-wheels.txt");

export function buildPythonIndex(): Promise<string> {
  return buildWheelIndex([WAGTAIL_WHEELS, join(EXAMPLES, "fastapi", "requirements.txt")]);
}

export async function downloadDependencies(): Promise<{ aptArchive: string; wheelIndex: string }> {
  return {
    aptArchive: await buildAptArchive(PACKAGES, findImage(EXAMPLES_RELEASE)),
    wheelIndex: await buildPythonIndex(),
  };
}

/** Prepares the releases in `folder`, as docs/examples/README.md describes. */
export async function prepareReleases(folder: string): Promise<void> {
  for (const name of ["wagtail", "fastapi", "redmine"])
    cpSync(join(EXAMPLES, name), join(folder, name), { recursive: true });
  for (const build of [generateWagtailProject, buildSpringBootJar, () => buildFromReadme("Redmine")])
    cpSync(await build(), folder, { recursive: true });
}

/** Changes every release in `folder`, by adding the static file release.txt. */
export async function addReleaseMarkers(folder: string, text: string): Promise<void> {
  const inJar = "BOOT-INF/classes/static";
  mkdirSync(join(folder, inJar), { recursive: true });
  for (const path of ["wagtail/mysite/static", "fastapi/static", "redmine/public", inJar])
    writeFileSync(join(folder, path, "release.txt"), text);
  await execOrThrow("jar", ["uf", "spring-boot/target/notes.jar", `${inJar}/release.txt`], { cwd: folder });
}

export function generateWagtailProject(): Promise<string> {
  return buildCachedFolder(
    "wagtail",
    `python3 -m pip install --quiet --no-compile --target tools "$(grep ^wagtail== "$1")"
    mkdir wagtail
    PYTHONPATH=$PWD/tools tools/bin/wagtail start mysite wagtail
    echo mysqlclient >>wagtail/requirements.txt
    rm -r tools`,
    [WAGTAIL_WHEELS],
  );
}

async function buildSpringBootJar(): Promise<string> {
  const project = join(EXAMPLES, "spring-boot");
  const sources = await execOrThrow("find", [join(project, "src"), "-type", "f"]);
  return buildCachedFolder(
    "spring-boot",
    `${installOnHostUnless("command -v javac", "default-jdk-headless")}
    ${installOnHostUnless("command -v mvn", "maven")}
    cp -r "$(dirname "$1")" .
    mvn --quiet --batch-mode -f spring-boot package`,
    [join(project, "pom.xml"), ...sources.trim().split("\n").sort()],
  );
}
