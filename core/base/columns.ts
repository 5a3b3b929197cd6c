/** Wider cells than this go on, and push only their own row aside. */
const WIDEST = 48;

/** Lines of a table whose columns are as wide as what they hold. */
export function columns(rows: readonly string[][]): string[] {
  const widths = rows[0]!.map((_, index) => Math.min(WIDEST, Math.max(...rows.map((row) => row[index]!.length))));
  return rows.map((row) =>
    row
      .map((cell, index) => (index === row.length - 1 ? cell : cell.padEnd(widths[index]!)))
      .join("  ")
      .trimEnd(),
  );
}
