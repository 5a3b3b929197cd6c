/** Transforms the values of a record. An entry is dropped if `transform` returns undefined. */
export function mapValues<From, To>(
  record: Readonly<Record<string, From>>,
  transform: (value: From, key: string) => To | undefined,
): Record<string, To> {
  const entries = Object.entries(record).map(([key, value]) => [key, transform(value, key)]);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined)) as Record<string, To>;
}

export function omitUndefined<T extends object>(value: T): T {
  return mapValues(value as Record<string, unknown>, (each) => each) as T;
}

export function sortUnique(values: readonly string[]): string[] {
  return [...new Set(values)].sort();
}

export function omitKeys<T extends object, Key extends keyof T>(value: T, ...keys: Key[]): Omit<T, Key> {
  return Object.fromEntries(Object.entries(value).filter(([key]) => !keys.includes(key as Key))) as Omit<T, Key>;
}

/** Orders strings as `sort()` does, whatever the locale. */
export function compareStrings(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
