import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import type { ConfigLine } from "../../../base/configLine.ts";
import type { Problem } from "../../../config/problems.ts";

/** One of the operator's files in `ownConfig.folder`. */
export interface OwnFile {
  /** The file's path in the project, for messages. */
  source: string;
  /** The name of the host that gets the file, or `all`. */
  host: string;
  /** The file's path on the load balancer. */
  path: string;
  text: string;
}

/** Reads the files in the subfolders of `folder`, except hidden files and editors' backup copies. */
export function readOwnFiles(projectFolder: string, folder: string): OwnFile[] {
  const root = resolve(projectFolder, folder);
  if (!existsSync(`${root}/`)) return [];
  return readdirSync(root, { recursive: true, encoding: "utf8" })
    .filter((name) => name.includes("/") && !/(^|\/)\.|~$/.test(name))
    .sort()
    .flatMap((name) => {
      const stats = statSync(join(root, name));
      if (!stats.isFile()) return [];
      const host = name.split("/")[0]!;
      const text = readFileSync(join(root, name), "utf8");
      return [{ source: join(folder, name), host, path: name.slice(host.length), text }];
    });
}

/** Builds a problem that names a line of the operator's files. It never quotes the line, which may have a password. */
export function problemAtLine({ file, line }: ConfigLine, cause: string, hint: string): Problem {
  return { path: `(${file}:${line})`, cause, hint };
}

/** A line that ha-cluster adds to one of the operator's files, after line number `after`. */
export interface AddedLine {
  after: number;
  text: string;
}
