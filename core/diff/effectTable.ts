import { EFFECTS } from "./effects";

/** Renders {@link EFFECTS} as a Markdown table, in the order of the keys in docs/configuration.md. */
export function renderEffectTable(): string {
  const rows = Object.entries(EFFECTS).map(([key, { effect, details }]) => `| \`${key}\` | ${effect} | ${details} |`);
  return ["| key | effect | what to know |", "| --- | --- | --- |", ...rows].join("\n");
}
