import { DEPENDENCY_INSTALLERS, findDependencyInstaller } from "../dependencyInstallers.ts";
import { ENTRY_POINT_KEYS } from "../entryPoint.ts";
import { APP_OPTION_KEYS, type AppOptions, hasBuildStep, normalizeReleasePath } from "../options.ts";
import { isJarRelease } from "../release.ts";
import { RUNTIMES } from "../runtimes.ts";
import { expandRuntimeShorthand, RUNTIME_NAMES, RUNTIME_SHORTHANDS } from "../runtimeShorthands.ts";
import { SMTP_PASSWORD_VARIABLE } from "../smtp.ts";
import { PROXIED_APP_ENDPOINT } from "../proxy/proxySettings.ts";
import { normalizeUrlPrefix, servesStaticFiles } from "../staticFiles.ts";
import type { Problem } from "../../../config/problems.ts";
import { hasKey, sortedEntries } from "../../../config/schema/draft.ts";
import { formatKeyPath, quote } from "../../../config/schema/messages.ts";
import type { Group, GroupProblem } from "./appGroup.ts";
import { checkImageKeys } from "./images.ts";

const KEYS_THAT_NEED_A_RELEASE = [
  "migrate",
  "workers",
  "jobs",
  "exclude",
  "include",
  "dependencies",
  "build",
  ...ENTRY_POINT_KEYS,
] as const;

/** Validates how an application group builds and starts its release. */
export function* checkAppOptions(name: string, group: Group): Generator<Problem> {
  for (const check of [
    checkKeyCombinations,
    checkRuntimeSupport,
    checkImageKeys,
    checkPublishedFolder,
    checkSharedDocumentRoot,
    checkPaths,
    checkAssetFolders,
    checkSmtp,
    checkStaticFolders,
    checkPortVariables,
  ])
    for (const { key, ...problem } of check(group))
      yield { path: formatKeyPath(["appServers", name, ...key]), ...problem };
}

/** Returns the cause and the fix if a path is not a plain relative path inside the release. */
export function findReleasePathProblem(path: string, kind = "folder"): Omit<Problem, "path"> | undefined {
  const parts = normalizeReleasePath(path).split("/");
  if (parts.every((part) => /^(?!-|\.\.?$)[\w.@+-]+$/.test(part))) return undefined;
  return {
    cause: `${quote(path)} is not a valid path of a ${kind} inside the release`,
    hint: "use a relative path with only letters, digits and `_ . @ + -`. No part may be `.` or `..`, or start with a hyphen",
  };
}

function installsNode(group: Group): boolean {
  return normalizeReleasePath(expandRuntimeShorthand(group).dependencies ?? "") === "package.json";
}

function* checkKeyCombinations(group: Group): Generator<GroupProblem> {
  for (const key of KEYS_THAT_NEED_A_RELEASE)
    if (group[key] !== undefined && group.release === undefined && group.deployKeys === undefined)
      yield {
        key: [key],
        cause: "requires `release` or `deployKeys`, because it applies to the release folder",
        hint: "set `release` to the path of the application, or remove this key",
      };
  const [first, second] = ENTRY_POINT_KEYS.filter((key) => group[key] !== undefined);
  if (second)
    yield {
      key: [second],
      cause: `conflicts with \`${first!}\`; a group has one entry point`,
      hint: "remove one of them",
    };
  if (group.jar !== undefined && isJarRelease(group.release))
    yield { key: ["jar"], cause: "has no effect, because the release itself is a jar", hint: "remove it" };
  if (group.packageIndex !== undefined && !hasKey(expandRuntimeShorthand(group), "dependencies"))
    yield {
      key: ["packageIndex"],
      cause: "applies only to `dependencies`, which is not set",
      hint: "set `dependencies`. For a `build` command, set its package manager's variable in `environment` instead",
    };
  if (group.nodeMirror !== undefined && !installsNode(group))
    yield {
      key: ["nodeMirror"],
      cause: "has no effect, because the group installs no package.json",
      hint: "remove it, or set `runtime: node` or `dependencies: package.json` and give the group a `release`",
    };
  for (const key of ["packageIndex", "nodeMirror"] as const)
    if (group[key] !== undefined && !URL.canParse(group[key]))
      yield { key: [key], cause: "is not a valid URL", hint: "correct its host name or port" };
  if (group.buildOnEachServer === true && !hasBuildStep(expandRuntimeShorthand(group)))
    yield {
      key: ["buildOnEachServer"],
      cause: "has no effect, because the group has neither `dependencies` nor `build`",
      hint: "remove it",
    };
  if (group.connectionUrls === true && group.readsPasswordFile === true)
    yield {
      key: ["connectionUrls"],
      cause: "conflicts with `readsPasswordFile`, because `DATABASE_URL` would put the password into the environment",
      hint: "remove one of them",
    };
}

function* checkRuntimeSupport(group: Group): Generator<GroupProblem> {
  const { runtime = "", dependencies } = group;
  if (!RUNTIME_NAMES.includes(runtime)) return;
  const listRuntimesWith = (key: keyof AppOptions): string[] =>
    RUNTIME_NAMES.filter((name) => (RUNTIMES[name] ?? RUNTIME_SHORTHANDS[name]!).supportedOptions.includes(key));
  for (const key of APP_OPTION_KEYS) {
    const supported = listRuntimesWith(key);
    if (group[key] !== undefined && supported.length > 0 && !supported.includes(runtime))
      yield {
        key: [key],
        cause: `is not supported with runtime ${runtime}`,
        hint: `remove it, or set \`runtime\` to ${supported.join(" or ")}`,
      };
  }
  for (const [name, value] of sortedEntries(group.phpSettings)) {
    const problem = value === undefined ? undefined : RUNTIMES[runtime]?.checkSetting?.(name, value);
    if (problem) yield { key: ["phpSettings", name], ...problem };
  }
  const jarRuntimes = listRuntimesWith("jar");
  if (isJarRelease(group.release) && !jarRuntimes.includes(runtime))
    yield {
      key: ["release"],
      cause: `is a jar, which runtime ${runtime} cannot run`,
      hint: `set \`runtime\` to ${jarRuntimes.join(" or ")}`,
    };
  const expanded = expandRuntimeShorthand(group);
  const installer = DEPENDENCY_INSTALLERS[expanded.runtime!];
  if (installer && dependencies !== undefined && !findDependencyInstaller(expanded))
    yield {
      key: ["dependencies"],
      cause: `${quote(dependencies)} is not a dependency file of runtime ${runtime}`,
      hint: `write \`${installer.exampleFile}\` or \`package.json\`, or install the dependencies with a \`build\` command`,
    };
}

function* checkPublishedFolder(group: Group): Generator<GroupProblem> {
  const isBuilt = group.dependencies !== undefined || group.build !== undefined;
  if (RUNTIME_SHORTHANDS[group.runtime ?? ""]?.publishesRelease && isBuilt && !hasKey(group, "documentRoot"))
    yield {
      key: ["documentRoot"],
      cause: "is missing, so the site's sources and dependencies would be public",
      hint: "set it to the folder that the build writes, such as `dist`, or to `.` to publish the whole release",
    };
}

/** PHP runs the scripts in its document root, and could not tell the release's from a visitor's on the shared storage. */
function* checkSharedDocumentRoot({ runtime, documentRoot, shared = [] }: Group): Generator<GroupProblem> {
  if (runtime !== "php") return;
  for (const root of documentRoot === undefined ? ["public", "web"] : [documentRoot]) {
    const folder = findEnclosingFolder(root, shared);
    if (folder !== undefined)
      yield {
        key: ["shared", shared.indexOf(folder)],
        cause: `${documentRoot === undefined ? "may be" : "contains"} the document root, where every uploaded script would run`,
        hint: `share only the folders with uploads, such as ${root}/uploads, or set \`documentRoot\` to another folder`,
      };
  }
}

function* checkPaths(group: Group): Generator<GroupProblem> {
  for (const key of ["dependencies", "jar"] as const) {
    const problem = group[key] === undefined ? undefined : findReleasePathProblem(group[key], "file");
    if (problem) yield { key: [key], ...problem };
  }
  const { documentRoot = "." } = group;
  const rootProblem = documentRoot === "." ? undefined : findReleasePathProblem(documentRoot);
  if (rootProblem) yield { key: ["documentRoot"], ...rootProblem };
  for (const [index, folder] of (group.writable ?? []).entries()) {
    if (folder === undefined) continue;
    const key = ["writable", index];
    const problem = findReleasePathProblem(folder);
    const shared = findEnclosingFolder(folder, group.shared);
    if (problem) yield { key, ...problem };
    else if (shared)
      yield { key, cause: `is already writable, because ${quote(shared)} is shared`, hint: "remove this entry" };
  }
  for (const [index, folder] of (group.disposable ?? []).entries()) {
    if (folder === undefined) continue;
    const key = ["disposable", index];
    const problem = findReleasePathProblem(folder);
    const shared = findEnclosingFolder(folder, group.shared);
    if (problem) yield { key, ...problem };
    else if (shared) yield { key, cause: `is kept, because ${quote(shared)} is shared`, hint: "remove this entry" };
  }
}

function findEnclosingFolder(path: string, folders: readonly (string | undefined)[] = []): string | undefined {
  return folders.find((each) => each && `${normalizeReleasePath(path)}/`.startsWith(`${normalizeReleasePath(each)}/`));
}

function* checkAssetFolders(group: Group): Generator<GroupProblem> {
  for (const [index, folder] of (group.assets ?? []).entries()) {
    if (folder === undefined) continue;
    const key = ["assets", index];
    const problem = findReleasePathProblem(folder);
    const writable = findEnclosingFolder(folder, group.shared) ?? findEnclosingFolder(folder, group.writable);
    if (problem) yield { key, ...problem };
    else if (writable)
      yield {
        key,
        cause: `is not copied between releases, because the application can write to ${quote(writable)}`,
        hint: "remove this entry. Files that the application generates belong in a `shared` folder",
      };
  }
}

function* checkSmtp({ smtp, secrets = {} }: Group): Generator<GroupProblem> {
  if (smtp?.user === undefined) return;
  if (smtp.tls === false)
    yield {
      key: ["smtp", "tls"],
      cause: "is off, so the password would be sent unencrypted",
      hint: "remove `tls` or `user`",
    };
  else if (!Object.hasOwn(secrets, SMTP_PASSWORD_VARIABLE))
    yield {
      key: ["smtp", "user"],
      cause: "has no password",
      hint: `add ${SMTP_PASSWORD_VARIABLE} to the group's \`secrets\`, with \`pulumi config set --secret --path\``,
    };
}

function* checkStaticFolders(group: Group): Generator<GroupProblem> {
  const prefixes = new Set<string>();
  for (const [path, folder] of sortedEntries(group.static)) {
    const [key, prefix] = [["static", path], normalizeUrlPrefix(path)];
    const problem = folder === undefined ? undefined : findReleasePathProblem(folder);
    if (!/^\/((?!\.\.?\/)[\w.~@+-]+\/)*$/.test(prefix))
      yield {
        key,
        cause: "is not a valid URL path",
        hint: "start with a slash, as in /static, and use only letters, digits and `_ . ~ @ + -`",
      };
    else if (prefixes.has(prefix))
      yield { key, cause: "is also listed without the trailing slash", hint: "remove one of the entries" };
    else if (problem) yield { key, ...problem };
    prefixes.add(prefix);
  }
  if (servesStaticFiles(group) && group.port === PROXIED_APP_ENDPOINT.port)
    yield {
      key: ["port"],
      cause: `${group.port} is reserved for the application behind the \`static\` file server`,
      hint: "choose a different port, for example 8080",
    };
}

/** Rejects a `PORT` or `SERVER_PORT` in `environment` that would make a jar or `command` listen on the wrong port. */
function* checkPortVariables(group: Group): Generator<GroupProblem> {
  // The proxy follows an image to any port.
  if (RUNTIMES[group.runtime ?? ""]?.runsImages) return;
  const isJar = group.jar !== undefined || isJarRelease(group.release);
  const names = expandRuntimeShorthand(group).command !== undefined ? ["PORT"] : isJar ? ["PORT", "SERVER_PORT"] : [];
  const port = String(servesStaticFiles(group) ? PROXIED_APP_ENDPOINT.port : group.port);
  for (const name of names.filter((each) => (group.environment?.[each] ?? port) !== port))
    yield {
      key: ["environment", name],
      cause: `differs from ${port}, the port on which the application must listen`,
      hint: "remove it. To change the port, set the group's `port`",
    };
}
