/** The maximum column width in characters. A wider cell overflows its column and shifts only its own row. */
const MAX_COLUMN_WIDTH = 48;

/** Formats rows as lines with aligned columns. */
export function formatColumns(rows: readonly string[][]): string[] {
  const widths = rows[0]!.map((_, index) =>
    Math.min(MAX_COLUMN_WIDTH, Math.max(...rows.map((row) => row[index]!.length))),
  );
  return rows.map((row) =>
    row
      .map((cell, index) => (index === row.length - 1 ? cell : cell.padEnd(widths[index]!)))
      .join("  ")
      .trimEnd(),
  );
}
