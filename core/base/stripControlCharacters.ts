import { stripVTControlCharacters } from "node:util";

/** Makes other people's text safe to print on a terminal. Keeps line feeds and tabs. */
export function stripControlCharacters(text: string): string {
  return stripVTControlCharacters(text).replaceAll(/(?![\n\t])\p{Cc}/gu, "");
}
