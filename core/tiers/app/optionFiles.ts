import { type ConfigFile, file, SERVER_SCRIPTS_DIR } from "../../base/file.ts";
import { quoteForShell } from "../../base/shell.ts";
import { findDependencyInstaller } from "./dependencyInstallers.ts";
import { ENTRY_POINT_KEYS } from "./entryPoint.ts";
import { hasBuildStep, normalizeReleasePath } from "./options.ts";
import type { ProxySettings } from "./proxy/proxySettings.ts";
import { sortUnique } from "../../base/collections.ts";

/** The Debian packages that the group needs in addition to the runtime's. Changing the list restarts the application. */
export const APP_PACKAGES_FILE = "/etc/ha-cluster/app-packages";

/** Exists if one server of the group builds a release, and the others copy that build; see share-build.sh. */
const SHARED_BUILDS_FILE = "/etc/ha-cluster/build-once";

export const WRITABLE_FOLDERS_FILE = "/etc/ha-cluster/writable-folders";

/** Renders the files from which the server scripts read the group's packages, build, entry point and writable folders. */
export function renderAppOptionFiles(group: ProxySettings): ConfigFile[] {
  const { dependencies, packageIndex, nodeMirror, build, packages = [], writable = [], disposable = [] } = group;
  const installer = findDependencyInstaller(group);
  const index = packageIndex === undefined ? "" : new URL(packageIndex).href;
  const urls = [index, ...(nodeMirror === undefined ? [] : [new URL(nodeMirror).href])];
  const entryPoint = ENTRY_POINT_KEYS.find((key) => group[key] !== undefined);
  const linesByPath = {
    [APP_PACKAGES_FILE]: sortUnique([
      ...packages,
      ...(installer?.packages ?? []),
      ...(group.asgi === undefined ? [] : ["python3-uvicorn"]),
      ...(group.proxy ? ["haproxy", "nginx"] : []),
    ]),
    "/etc/ha-cluster/build": [
      ...(installer
        ? [
            `. ${SERVER_SCRIPTS_DIR}/install-dependencies.sh`,
            `${installer.shellFunction} ${quoteForShell(normalizeReleasePath(dependencies!))} ${urls.map(quoteForShell).join(" ")}`,
          ]
        : []),
      ...(build === undefined ? [] : [`sh -c ${quoteForShell(build)}`]),
    ],
    [SHARED_BUILDS_FILE]: hasBuildStep(group) && !group.buildOnEachServer ? ["yes"] : [],
    "/etc/ha-cluster/entry-point": entryPoint ? [`${entryPoint}=${group[entryPoint]!}`] : [],
    "/etc/ha-cluster/document-root": group.documentRoot === undefined ? [] : [normalizeReleasePath(group.documentRoot)],
    [WRITABLE_FOLDERS_FILE]: sortUnique(writable.map(normalizeReleasePath)),
    "/etc/ha-cluster/disposable-folders": sortUnique(disposable.map(normalizeReleasePath)),
  };
  return Object.entries(linesByPath)
    .filter(([, lines]) => lines.length > 0)
    .map(([path, lines]) => file(path, `${lines.join("\n")}\n`));
}
