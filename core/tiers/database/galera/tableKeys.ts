import { isWord, type SqlToken, unquote } from "../dump.ts";

/** Follows the keys of a dumped table. phpMyAdmin adds them, and AUTO_INCREMENT, in separate statements. */
export class TableKeys {
  private readonly leadingColumns = new Set<string>();
  private counter?: string;

  /** The AUTO_INCREMENT column, if no key starts with it. MyISAM then counts per group, which InnoDB cannot do. */
  get groupedCounter(): string | undefined {
    return this.leadingColumns.has(this.counter?.toLowerCase() ?? "") ? undefined : this.counter;
  }

  /** @param code what follows the table's name in CREATE TABLE or ALTER TABLE */
  read(code: SqlToken[]): void {
    for (const definition of splitDefinitions(code)) {
      const isKey = definition.some((token) => isWord(token, /^(KEY|INDEX|UNIQUE)$/i));
      const isCounter = definition.some(
        (token, at) => isWord(token, /^AUTO_INCREMENT$/i) && !/^[=\d]/.test(definition[at + 1]?.text ?? ""),
      );
      const column = isCounter
        ? definition.find((token) => !isWord(token, /^(ADD|MODIFY|CHANGE|COLUMN)$/i))
        : definition[definition.findIndex(({ text }) => text === "(") + 1];
      if (!column) continue;
      if (isCounter) this.counter = unquote(column);
      if (isKey) for (const token of [column, definition[0]!]) this.leadingColumns.add(unquote(token).toLowerCase());
    }
  }
}

function splitDefinitions(code: SqlToken[]): SqlToken[][] {
  const definitions: SqlToken[][] = [[]];
  let depth = 0;
  for (const token of code.slice(code[0]?.text === "(" ? 1 : 0)) {
    depth += Number(token.text === "(") - Number(token.text === ")");
    if (depth < 0) break;
    if (depth === 0 && token.text === ",") definitions.push([]);
    else definitions.at(-1)!.push(token);
  }
  return definitions;
}
