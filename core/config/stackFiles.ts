import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { type Read, readStackFile } from "./readStackFile";
import type { Problem } from "./problems";

/** A stack file by its name without the folder. */
export interface NamedFile extends Read {
  file: string;
  stack: string;
}

/** Whether a name ends in `.yaml` or `.yml`, in upper or lower case. */
export function hasYamlExtension(name: string): boolean {
  return /\.ya?ml$/i.test(name);
}

/** The stack name in a file name such as `Pulumi.acme.yaml` or `Pulumi.acme.YML`. */
export function stackOf(file: string): string | undefined {
  return hasYamlExtension(file) ? /^Pulumi\.(.+)\.\w+$/.exec(file)?.[1] : undefined;
}

/** The files that other stacks than this one have in a project's folder, by name; another folder's are examples, or drafts. */
export function otherStackFiles(folder: string, stack: string): NamedFile[] {
  if (!existsSync(join(folder, "Pulumi.yaml"))) return [];
  // Pulumi only uses the stack files that have the extension of the project file.
  return readdirSync(folder)
    .filter((file) => file.endsWith(".yaml"))
    .sort()
    .flatMap((file) => {
      const name = stackOf(file);
      return name === undefined || name === stack ? [] : [{ file, stack: name, ...readStackFile(join(folder, file)) }];
    });
}

/**
 * What the stack's own file has in a form that the engine read otherwise than other programs do. By now only its reading is left.
 * A file that exceeds a limit cannot be checked, and is reported as a problem.
 *
 * @param config what the engine has read, maybe from another file (`--config-file`), of which nothing is known here
 */
export function checkAmbiguousValues(folder: string, stack: string, config: Record<string, unknown>): Problem[] {
  const file = join(folder, `Pulumi.${stack}.yaml`);
  if (!existsSync(file)) return [];
  const { readings, problems, exceedsLimit } = readStackFile(file);
  if (exceedsLimit) return problems;
  return readings.flatMap(({ path, engine, problem }) => {
    const found = path.reduce<unknown>(
      (at, part) => (at as Record<string | number, unknown> | undefined)?.[part],
      config,
    );
    return found === engine || String(engine) === found ? [problem] : [];
  });
}
