import { type Dirent, existsSync, readdirSync, readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { findProjectFiles } from "./releasePaths.ts";

/** A folder from which an image is built. */
export interface BuildContext {
  folder: string;
  /** The name of the file with the build's instructions. */
  dockerfile: string;
  /** The files, links and empty folders that the build can read, without .git. */
  paths: string[];
}

interface IgnoreRule {
  /** Matches a path, and everything below it. */
  pattern: RegExp;
  isException: boolean;
  /** The pattern's text up to its first wildcard. */
  prefix: string;
}

export function findDockerfile(folder: string): string | undefined {
  return ["Dockerfile", "Containerfile"].find((name) => existsSync(join(folder, name)));
}

/** @throws an error whose message continues a sentence about the folder */
export function readBuildContext(folder: string): BuildContext {
  const dockerfile = findDockerfile(folder);
  if (dockerfile === undefined) throw new Error("has no Dockerfile");
  // Builders differ in which of these files they prefer, so a path counts unless all of them exclude it.
  const ignoreFiles = [`${dockerfile}.dockerignore`, ".dockerignore", ".containerignore"]
    .filter((name) => existsSync(join(folder, name)))
    .map((name) => parseIgnoreFile(name, readFileSync(join(folder, name), "utf8")));
  const isIgnored = (path: string): boolean =>
    ignoreFiles.length > 0 &&
    ignoreFiles.every((rules) => rules.findLast(({ pattern }) => pattern.test(path))?.isException === false);
  const exceptions = ignoreFiles.flat().filter(({ isException }) => isException);
  const mayHoldException = (path: string): boolean =>
    exceptions.some(({ prefix }) => prefix.startsWith(`${path}/`) || path.startsWith(prefix));

  function readFolder(path: string): Dirent[] {
    try {
      return readdirSync(join(folder, path), { withFileTypes: true });
    } catch (error) {
      // A development database may own an ignored folder.
      if (path !== "" && isIgnored(path)) return [];
      throw error;
    }
  }
  const list = (parent: string): string[] =>
    readFolder(parent).flatMap((entry) => {
      const path = posix.join(parent, entry.name);
      // Git changes its folder without a change to the application.
      if (entry.name === ".git" || entry.isSocket() || entry.isFIFO()) return [];
      const own = isIgnored(path) ? [] : [path];
      const children = entry.isDirectory() && (own.length > 0 || mayHoldException(path)) ? list(path) : [];
      return children.length > 0 ? children : own;
    });
  return { folder, dockerfile, paths: list("") };
}

/** Describes the files that an image must not get, as the end of a sentence about the folder. */
export function describePrivateFiles(
  { folder, paths }: Omit<BuildContext, "dockerfile">,
  more: readonly string[] = [],
): string | undefined {
  const files = [...findProjectFiles(paths, folder), ...more.filter((path) => paths.includes(path))];
  return files.length === 0
    ? undefined
    : `has private files that the build could copy into the image: ${files.join(", ")}`;
}

/** Unlike in .gitignore, each pattern starts at the top folder, and an exception works inside an excluded folder. */
function parseIgnoreFile(name: string, text: string): IgnoreRule[] {
  return text
    .replace(/^\uFEFF/, "")
    .split("\n")
    .filter((line) => !line.startsWith("#") && line.trim() !== "")
    .map((line) => {
      const isException = line.trim().startsWith("!");
      const glob = posix.join("/", line.trim().replace(/^!\s*/, "")).replaceAll(/^\/|\/$/g, "");
      const source = glob.replaceAll(/\*\*\/?|\[(?:\\.|[^\]\\])+\]|\\?./gsu, translateGlobToken);
      try {
        return { pattern: new RegExp(`^${source}(?:/|$)`, "s"), isException, prefix: /^[^*?[\\]*/.exec(glob)![0] };
      } catch (cause) {
        throw new Error(`has the invalid pattern ${line.trim()} in ${name}`, { cause });
      }
    });
}

const WILDCARDS: Record<string, string> = { "**/": "(?:.*/)?", "**": ".*", "*": "[^/]*", "?": "[^/]" };

function translateGlobToken(token: string): string {
  return WILDCARDS[token] ?? (token.startsWith("[") ? token : RegExp.escape(token.replace(/^\\/, "")));
}
