/** Escapes text for use in an XML or HTML element, or in a quoted attribute. */
export function escapeMarkup(text: string): string {
  // XML 1.0 cannot represent most control characters.
  const clean = text.replace(/[\u0000-\u0008\u000b\u000c\u000e-\u001f\ufffe\uffff]/g, "\ufffd");
  return clean.replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);
}

/** Rounds an SVG coordinate to one decimal place. */
export function formatCoordinate(value: number): string {
  return String(Math.round(value * 10) / 10);
}

/** Formats a duration for display, such as "40 ms", "3.08 s" or "12.4 s". */
export function formatMilliseconds(milliseconds: number): string {
  const rounded = Math.round(milliseconds);
  if (rounded < 1000) return `${rounded} ms`;
  return `${(rounded / 1000).toFixed(rounded < 10_000 ? 2 : 1)} s`;
}
