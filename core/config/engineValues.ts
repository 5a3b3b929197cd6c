/** Before the keys of this program. */
export const NAMESPACE = "ha-cluster:";

/**
 * The engine hands maps and lists over as JSON, and everything else as it stands: `1` right under a key is the text "1",
 * the same as `"1"`, while inside a map both keep their types (seen with 3.259.0).
 */
export function structured(text: string): unknown {
  if (!/^[[{]/.test(text)) return text;
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}
