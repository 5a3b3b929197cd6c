import { type DumpReport, isWord, joinSqlTokens, type SqlToken, unquote } from "../dump.ts";

/** What `utf8mb4` without a collation means on the cluster, and the equivalent of what it means on MySQL 8. */
const MARIADB_DEFAULT = "utf8mb4_general_ci";
const MYSQL_8_DEFAULT = "utf8mb4_uca1400_nopad_ai_ci";

/**
 * Keeps the collations of a dump's tables, routines, views and database consistent. MariaDB refuses to compare two
 * utf8mb4 values of equal precedence whose collations differ (error 1267).
 */
export class DumpCollations {
  isFromMysql8 = false;
  private statedDefault?: string;
  private readonly tableCounts = new Map<string, number>();
  private readonly report: DumpReport;

  constructor(report: DumpReport) {
    this.report = report;
  }

  /** Replaces MySQL 8 collations with the MariaDB collations that MariaDB 11.4 treats as their equivalents. */
  replaceNames(code: SqlToken[]): void {
    for (const [at, token] of code.entries()) {
      const isName = token.kind === "word" || isWord(code[at - 1], /^COLLATE$/i);
      const found = isName && /^utf8mb4_(\w+_)?0900_(bin|a[is]_c[is])(?:_ks)?$/i.exec(unquote(token));
      if (!found) continue;
      this.isFromMysql8 = true;
      const variant = found[2]!.toLowerCase();
      token.text = variant === "bin" ? "utf8mb4_nopad_bin" : `utf8mb4_uca1400_nopad_${variant}`;
      token.kind = "word";
      this.report.recordDumpChange(`Replaced collation ${found[0]} with ${token.text}`);
      if (found[1])
        this.report.warnings.add(`text in ${found[0]} loses its language's rules for sorting and comparing.`);
    }
  }

  /** Spells out the collation that MySQL 8 implies where a type or a cast names only utf8mb4. */
  addImpliedNames(code: SqlToken[]): void {
    if (!this.isFromMysql8) return;
    const callers: (SqlToken | undefined)[] = [];
    for (const [at, token] of code.entries()) {
      if (token.text === "(") callers.push(code[at - 1]);
      if (token.kind === "symbol" && token.text.startsWith(")")) callers.pop();
      const keyword = code[at - (code[at - 1]?.text === "=" ? 2 : 1)];
      if (!isWord(token, /^utf8mb4$/i) || !isWord(keyword, /^(CHARSET|SET|USING)$/i)) continue;
      const isCast = isWord(callers.at(-1), /^(CAST|CONVERT|CHAR)$/i) && code[at + 1]?.text === ")";
      const last = isCast ? at + 1 : at;
      const next = code[last + (isWord(code[last + 1], /^DEFAULT$/i) ? 2 : 1)];
      if (!isWord(next, /^(COLLATE|BINARY)$/i)) code[last]!.text += ` COLLATE ${MYSQL_8_DEFAULT} `;
    }
  }

  /**
   * Chooses the collation of a view's string literals. Clients compare those with their own literals, whose collation
   * is unknown here. utf8mb3 yields to all of them, so it is used unless the view needs utf8mb4.
   */
  chooseForView(code: SqlToken[]): string {
    return /[\xf0-\xf4]|COLLATE/i.test(joinSqlTokens(code)) ? MARIADB_DEFAULT : "utf8mb3_general_ci";
  }

  recordDatabase(code: SqlToken[]): void {
    const { charset, collation } = readOptions(code);
    if (collation) this.statedDefault = `COLLATE ${collation}`;
    else if (charset) this.statedDefault = `CHARACTER SET ${charset}`;
  }

  recordTable(code: SqlToken[]): void {
    const { charset, collation = charset === "utf8mb4" ? MARIADB_DEFAULT : "" } = readOptions(code);
    // Binary collations and other character sets can be compared with any default.
    if (/^utf8mb4_(?!.*bin$)/.test(collation))
      this.tableCounts.set(collation, (this.tableCounts.get(collation) ?? 0) + 1);
  }

  /**
   * Returns the SQL that sets the database's default, which the variables of routines and triggers inherit when they
   * are created. Most dumps don't state it, so it is taken from their tables.
   */
  finish(): string {
    const [commonest = this.isFromMysql8 ? MYSQL_8_DEFAULT : MARIADB_DEFAULT] =
      [...this.tableCounts].sort((a, b) => b[1] - a[1])[0] ?? [];
    const option = this.statedDefault ?? `COLLATE ${commonest}`;
    if (option !== `COLLATE ${MARIADB_DEFAULT}`)
      this.report.recordDumpChange(`Set the database's default to ${option}`);
    if (this.statedDefault === undefined && this.tableCounts.size > 1)
      this.report.warnings.add(
        `the tables have several collations, and the dump doesn't state the database's default, so routines and new tables use ${commonest}. To keep the original, dump with --databases.`,
      );
    if (this.tableCounts.has(MYSQL_8_DEFAULT))
      this.report.notes.add(
        `on MariaDB, utf8mb4 without a collation means ${MARIADB_DEFAULT}. Where the application's connection settings or migrations name utf8mb4, add the collation ${MYSQL_8_DEFAULT}.`,
      );
    return `ALTER DATABASE ${option};`;
  }
}

/** Reads the character set and collation of a table or database, ignoring those of columns. */
function readOptions(code: SqlToken[]): { charset?: string; collation?: string } {
  let [depth, options] = [0, ""];
  for (const { kind, text } of code) {
    if (kind === "symbol") depth += Number(text === "(") - Number(text.startsWith(")"));
    else if (depth === 0) options += ` ${kind === "word" ? text : (/^'(\w+)'$/.exec(text)?.[1] ?? "?")}`.toLowerCase();
  }
  return {
    charset: / (?:charset|character set) (\w+)/.exec(options)?.[1],
    collation: / collate (\w+)/.exec(options)?.[1],
  };
}
