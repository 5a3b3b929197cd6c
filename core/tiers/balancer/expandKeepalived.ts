import type { ConfigLine } from "../../base/configLine.ts";

/** Limits the substitution of parameters that refer to each other. */
const MAX_PARAMETER_DEPTH = 5;

/**
 * Evaluates `@ID` conditions and single-line `$NAME=VALUE` parameters for one host; see keepalived.conf(5). Assumes
 * keepalived's default config ID, the first part of the host name.
 */
export function expandKeepalived(lines: readonly ConfigLine[], hostname: string): ConfigLine[] {
  const configId = hostname.split(".")[0]!;
  const parameters = new Map([["_INSTANCE", configId]]);
  const substitute = (text: string, depth: number): string =>
    text.replaceAll(/\$\{\w+\}|\$\w+(?!\S)/g, (reference) => {
      const value = parameters.get(reference.replaceAll(/\W/g, ""));
      return value === undefined || depth === MAX_PARAMETER_DEPTH ? reference : substitute(value, depth + 1);
    });
  return lines.flatMap((line) => {
    const [, negation, id, text = ""] = /^(?:@(\^?)(\S+)\s*)?(.*)/.exec(line.text.trim())!;
    if (id !== undefined && (id === configId) === (negation === "^")) return [];
    const [, name, value = ""] = /^\$(\w+)=(.*?)(?:\s+[#!].*)?$/.exec(text) ?? [];
    if (name === undefined) return [{ ...line, text: substitute(text, 0) }];
    parameters.set(name, value);
    return [];
  });
}
