/** A wider cell overflows its column and shifts only its own row. */
const WIDEST = 48;

/** Formats rows as lines with aligned columns. */
export function columns(rows: readonly string[][]): string[] {
  const widths = rows[0]!.map((_, index) => Math.min(WIDEST, Math.max(...rows.map((row) => row[index]!.length))));
  return rows.map((row) =>
    row
      .map((cell, index) => (index === row.length - 1 ? cell : cell.padEnd(widths[index]!)))
      .join("  ")
      .trimEnd(),
  );
}
