/**
 * Resolves a group's `perDatacenter`. A datacenter that a map omits has no servers, unless the map only lists the
 * datacenters to leave out.
 */
export function countServersByDatacenter(
  perDatacenter: number | Record<string, number | undefined>,
  datacenters: readonly string[],
): Record<string, number> {
  if (typeof perDatacenter === "number") return Object.fromEntries(datacenters.map((name) => [name, perDatacenter]));
  const listed = new Map(Object.entries(perDatacenter));
  const omitted = listed.size > 0 && [...listed.values()].every((count) => count === 0) ? 1 : 0;
  return Object.fromEntries(datacenters.map((name) => [name, listed.get(name) ?? omitted]));
}
