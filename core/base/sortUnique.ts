export function sortUnique(values: readonly string[]): string[] {
  return [...new Set(values)].sort();
}
