import { SERVER_SCRIPTS_DIR } from "../../base/file.ts";
import { NO_DATABASE } from "../database/users/groupAccounts.ts";
import { type AppOptions, normalizeReleasePath } from "./options.ts";
import type { Runtime } from "./runtime.ts";
import { RUNTIMES } from "./runtimes.ts";

/** The keys of a group that decide what its shorthand stands for. */
interface ShorthandGroup extends Pick<AppOptions, "dependencies" | "documentRoot"> {
  runtime?: string | undefined;
  release?: string | undefined;
  deployKeys?: object | undefined;
}

/** A value of `runtime` that stands for a `command` and other defaults. */
interface RuntimeShorthand extends Pick<Runtime, "supportedOptions"> {
  listDefaults: (group: ShorthandGroup) => AppOptions;
  /** Set if the whole release is public unless the group sets `documentRoot`. */
  publishesRelease?: true;
}

/** The runtime that runs a shorthand's `command`, and whose sample application serves until there is a release. */
const BASE_RUNTIME = "python";

const STATIC_SITE_SCRIPT = `${SERVER_SCRIPTS_DIR}/serve-site.sh`;

const PACKAGE_BUILD_COMMAND = "npm run build --if-present --no-update-notifier";

export const RUNTIME_SHORTHANDS: Readonly<Record<string, RuntimeShorthand>> = {
  node: {
    supportedOptions: ["command", "dependencies", "static"],
    listDefaults: () => ({
      dependencies: "package.json",
      build: PACKAGE_BUILD_COMMAND,
      command: "npm start --no-update-notifier",
    }),
  },
  static: {
    supportedOptions: ["dependencies", "documentRoot"],
    publishesRelease: true,
    listDefaults: ({ dependencies = "", documentRoot = "." }) => ({
      database: NO_DATABASE,
      command: `${STATIC_SITE_SCRIPT} ${normalizeReleasePath(documentRoot)}`,
      ...(normalizeReleasePath(dependencies) === "package.json" && { build: PACKAGE_BUILD_COMMAND }),
      assets: [documentRoot],
    }),
  },
};

/** Every value of `runtime`, in alphabetical order. */
export const RUNTIME_NAMES = Object.keys({ ...RUNTIMES, ...RUNTIME_SHORTHANDS }).sort();

export function isStaticSite({ command = "" }: Pick<AppOptions, "command">): boolean {
  return command.startsWith(`${STATIC_SITE_SCRIPT} `);
}

/** Replaces a shorthand with the keys that it stands for. The group's own keys take precedence. */
export function expandRuntimeShorthand<Group extends ShorthandGroup>(group: Group): Group {
  const command = RUNTIMES[group.runtime ?? ""]?.defaultCommand;
  if (command !== undefined) return { command, ...group };
  if (!Object.hasOwn(RUNTIME_SHORTHANDS, group.runtime ?? "")) return group;
  const hasRelease = group.release !== undefined || group.deployKeys !== undefined;
  return {
    ...(hasRelease && RUNTIME_SHORTHANDS[group.runtime!]!.listDefaults(group)),
    ...group,
    runtime: BASE_RUNTIME,
  };
}
