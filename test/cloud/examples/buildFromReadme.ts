import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { findImage } from "../../machines/harness/image.ts";
import { buildCachedFolder, EXAMPLES_RELEASE, useAptOfImage } from "./downloads.ts";

/**
 * Runs the commands with which a section of docs/examples/README.md extracts an application from Debian's packages.
 *
 * @param ownFiles the example's own files, which are copied first
 * @returns the folder that contains the release
 */
export function buildFromReadme(section: string, ownFiles: readonly string[] = []): Promise<string> {
  const examples = join(ROOT, "docs", "examples");
  const readme = readFileSync(join(examples, "README.md"), "utf8");
  const [, commands] = new RegExp(`## ${section}.*?\`\`\`(.*?)\`\`\``, "s").exec(readme)!;
  const script = `${useAptOfImage(findImage(EXAMPLES_RELEASE))}
    [ $# -eq 0 ] || cp -r "$(dirname "$1")" .${commands!}rm -r apt unpacked *.deb`;
  return buildCachedFolder(
    section.toLowerCase(),
    script,
    ownFiles.map((path) => join(examples, path)),
  );
}
