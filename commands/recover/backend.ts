import { existsSync, rmSync, statSync } from "node:fs";
import { homedir } from "node:os";
import { resolve } from "node:path";
import type { Stack } from "../../clients/pulumi/stack.ts";

/** Pulumi's error for an empty `.attrs` file, which it leaves when killed between creating and writing the file. */
const EMPTY_ATTRIBUTES_ERROR = /failed to load checkpoint: EOF/;

/** The file name suffixes of an uncompressed or compressed state. See toolchain/env.sh. */
const STATE_FILE_SUFFIXES = ["", ".gz", ".zst"];

/**
 * Repairs a local file backend whose `.attrs` file is empty, which makes Pulumi refuse to read the state next to it.
 * The state itself is intact, because Pulumi writes it to a temporary file first.
 *
 * @returns whether a file was removed
 */
export async function removeEmptyAttributesFiles(
  stack: Stack,
  error: unknown,
  log: (line: string) => void,
): Promise<boolean> {
  if (!(error instanceof Error) || !EMPTY_ATTRIBUTES_ERROR.test(error.message)) return false;
  const { url } = JSON.parse(await stack.runOrThrow(["whoami", "--verbose", "--json"])) as { url: string };
  if (!url.startsWith("file://")) return false;
  const folder = url.slice("file://".length).replace(/^~(?=\/|$)/, homedir());
  const name = stack.options.name.split("/").at(-1)!;
  const emptyFiles = STATE_FILE_SUFFIXES.map((suffix) =>
    resolve(folder, ".pulumi", "stacks", "ha-cluster", `${name}.json${suffix}.attrs`),
  ).filter((path) => existsSync(path) && statSync(path).size === 0);
  for (const path of emptyFiles) {
    rmSync(path);
    log(`Deleted ${path}, which a killed Pulumi process left empty. The state file itself is intact.`);
  }
  return emptyFiles.length > 0;
}
