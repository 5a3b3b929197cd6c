import type { ConfigLine } from "../../base/configLine.ts";

/** A line of keepalived.conf, with the contents of the block that it opens. `text` has no comment and no braces. */
export interface KeepalivedStatement extends ConfigLine {
  words: string[];
  children: KeepalivedStatement[];
}

/** Matches one token of keepalived.conf: a comment, a brace, or a word with quoted parts and `${NAME}` parameters. */
const CONFIG_TOKEN_PATTERN = /[#!].*|[{}]|(?:"[^"]*"?|\$\{[^}]*\}|[^\s{}"#!])+/gs;

export function parseKeepalived(lines: readonly ConfigLine[]): KeepalivedStatement[] {
  const root: KeepalivedStatement[] = [];
  const openBlocks = [root];
  for (const line of lines) {
    let statement: KeepalivedStatement | undefined;
    // A brace in a password would otherwise turn the rest of it into a statement.
    const text = line.text.replace(/auth_pass\s+("[^"]*"|\S+)/, "auth_pass ***");
    for (const token of text.match(CONFIG_TOKEN_PATTERN) ?? []) {
      const block = openBlocks.at(-1)!;
      if (/^[#!]/.test(token)) break;
      if (token === "{" || token === "}") {
        // The opening brace may be on the line after its keyword.
        if (token === "{") openBlocks.push(block.at(-1)?.children ?? block);
        else if (openBlocks.length > 1) openBlocks.pop();
        statement = undefined;
        continue;
      }
      if (!statement) block.push((statement = { ...line, words: [], children: [] }));
      statement.words.push(token);
      statement.text = statement.words.join(" ");
    }
  }
  return root;
}
