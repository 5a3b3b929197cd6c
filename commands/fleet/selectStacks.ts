import { matchesGlob } from "node:path";

/**
 * Selects stacks by name, with `*` as a wildcard, in the order of the patterns.
 *
 * @throws if a pattern matches no stack, because a mistyped exclusion would change the wrong customer
 */
export function selectStacks(
  all: readonly string[],
  included: readonly string[],
  excluded: readonly string[],
): string[] {
  if (all.length === 0)
    throw new Error("This project has no stack files. Create one with: ha-cluster init --stack NAME");
  const match = (pattern: string): string[] => {
    const names = all.filter((name) => matchesGlob(name, pattern));
    if (names.length === 0) throw new Error(`No stack matches "${pattern}". Choose from: ${all.join(", ")}`);
    return names;
  };
  const selected = new Set(included.length === 0 ? all : included.flatMap(match));
  for (const name of excluded.flatMap(match)) selected.delete(name);
  if (selected.size === 0) throw new Error("--exclude leaves no stack. Exclude fewer, or select more.");
  return [...selected];
}
