import { stripVTControlCharacters } from "node:util";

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

/** Formats a time for display, such as "2027-01-02 10:15 UTC". */
export function formatUtcMinute(time: string | number | Date): string {
  return `${new Date(time).toISOString().slice(0, 16).replace("T", " ")} UTC`;
}

/** Formats a time to the second, such as "2027-01-02 10:15:30 UTC". */
export function formatUtc(time: string | number | Date): string {
  return formatIsoSecond(time).replace("T", " ").replace("Z", " UTC");
}

/** Formats a time as "2027-01-02T10:15:30Z". */
export function formatIsoSecond(time: string | number | Date = Date.now()): string {
  return new Date(time).toTemporalInstant().toString({ smallestUnit: "second" });
}

export function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Makes other people's text safe to print on a terminal. Keeps line feeds and tabs. */
export function stripControlCharacters(text: string): string {
  return stripVTControlCharacters(text).replaceAll(/(?![\n\t])\p{Cc}/gu, "");
}
