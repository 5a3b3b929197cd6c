/** Formats a Markdown table, with columns padded to be readable in a terminal. */
export function formatMarkdownTable(header: readonly string[], rows: readonly (readonly string[])[]): string {
  const widths = header.map((_, column) => Math.max(...[header, ...rows].map((row) => row[column]!.length), 3));
  const line = (row: readonly string[]): string =>
    `| ${row.map((cell, column) => (column === 0 ? cell.padEnd(widths[column]!) : cell.padStart(widths[column]!))).join(" | ")} |`;
  const rule = `| ${widths.map((width, column) => (column === 0 ? "-".repeat(width) : `${"-".repeat(width - 1)}:`)).join(" | ")} |`;
  return [line(header), rule, ...rows.map(line)].join("\n");
}

export interface MinMedianMax {
  min: number;
  median: number;
  max: number;
}

/** Returns the minimum, median and maximum. For an even count, the median is the mean of the two middle values. */
export function computeMinMedianMax(values: readonly number[]): MinMedianMax {
  if (values.length === 0) throw new Error("cannot compute the median of an empty list");
  const sorted = [...values].sort((a, b) => a - b);
  const middle = (sorted.length - 1) / 2;
  const median = (sorted[Math.floor(middle)]! + sorted[Math.ceil(middle)]!) / 2;
  return { min: sorted[0]!, median, max: sorted.at(-1)! };
}

/** Formats measurements as `median (min–max)` with the given number of decimals. */
export function formatMedianAndRange({ min, median, max }: MinMedianMax, decimals: number): string {
  return `${median.toFixed(decimals)} (${min.toFixed(decimals)}–${max.toFixed(decimals)})`;
}
