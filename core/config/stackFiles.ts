import { existsSync, readdirSync } from "node:fs";
import { basename, join } from "node:path";
import { type ParsedStackFile, readProjectFile, readStackFile } from "./readStackFile.ts";
import type { ProjectFile } from "./projectDefaults.ts";
import type { Problem } from "./problems.ts";

/** A parsed stack file, with its path in the project and its stack name. */
export interface NamedStackFile extends ParsedStackFile {
  file: string;
  stack: string;
}

/** Whether a name ends in `.yaml` or `.yml`, in upper or lower case. */
export function hasYamlExtension(name: string): boolean {
  return /\.ya?ml$/i.test(name);
}

/** The stack name in a file name such as `Pulumi.acme.yaml` or `Pulumi.acme.YML`. */
export function parseStackName(file: string): string | undefined {
  return hasYamlExtension(file) ? /^Pulumi\.(.+)\.\w+$/.exec(file)?.[1] : undefined;
}

/**
 * Reads the files of all other stacks in a project folder, sorted by name. Returns none for a folder without
 * Pulumi.yaml, whose files are only examples or drafts.
 */
export function readOtherStackFiles(folder: string, stack: string): NamedStackFile[] {
  if (!existsSync(join(folder, "Pulumi.yaml"))) return [];
  const project = readProjectFile(folder);
  return listStackNames(folder, project)
    .filter((name) => name !== stack)
    .map((name) => {
      const file = getStackFilePath(name, project);
      return { file, stack: name, ...readStackFile(join(folder, file), project) };
    });
}

/** Lists the stacks that have a stack file in a project, sorted by name. */
export function listStackNames(folder: string, { stackConfigDir }: ProjectFile): string[] {
  const stackFolder = join(folder, stackConfigDir);
  // Pulumi only uses the stack files that have the extension of the project file.
  return (existsSync(stackFolder) ? readdirSync(stackFolder) : [])
    .filter((file) => file.endsWith(".yaml"))
    .flatMap((file) => parseStackName(file) ?? [])
    .sort();
}

/** The path of a stack's file, relative to the project folder. */
export function getStackFilePath(stack: string, { stackConfigDir }: ProjectFile): string {
  return join(stackConfigDir, `Pulumi.${basename(stack)}.yaml`);
}

/**
 * Reports values that Pulumi parsed differently from other YAML parsers. It rereads the stack file, because the program
 * only receives Pulumi's result. A file that exceeds a limit cannot be checked, and is reported as a problem.
 *
 * @param config the configuration from Pulumi. It may come from another file (`--config-file`), so a value is reported
 * only if it matches.
 */
export function checkAmbiguousValues(folder: string, stack: string, config: Record<string, unknown>): Problem[] {
  const project = readProjectFile(folder);
  const file = join(folder, getStackFilePath(stack, project));
  if (!existsSync(file)) return [];
  const { ambiguousValues, problems, exceedsLimit } = readStackFile(file, project);
  if (exceedsLimit) return problems;
  return ambiguousValues.flatMap(({ path, pulumiValue, problem }) => {
    const found = path.reduce<unknown>(
      (parent, part) => (parent as Record<string | number, unknown> | undefined)?.[part],
      config,
    );
    return found === pulumiValue || String(pulumiValue) === found ? [problem] : [];
  });
}
