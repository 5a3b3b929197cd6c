import {
  filterCodeTokens,
  DumpAdapter,
  type DumpFormat,
  findPositionAfter,
  findEndOfQuotedText,
  joinSqlTokens,
  keepOnlyLineBreaks,
  findEndOfMatch,
} from "../dump";
import type { SqlToken } from "../dump";

export const MARIADB_DUMP: DumpFormat = {
  dumpProgramNames: "mysqldump or mariadb-dump",
  header: /^-- (MySQL|MariaDB) dump/m,
  createAdapter: (database) => new MariadbDumpAdapter(database),
};

const WHITESPACE_PATTERN = /[ \t\r\n]+|\/\*M?!\d*|\*\//y;
const SQL_WORD_PATTERN = /[\w$\x80-\xff]+/y;
const LINE_COMMENT = /#|--[ \t\r\n]/y;
const CLIENT_DIRECTIVE_PATTERN = /delimiter[ \t]|\/\*M?!999999\\-|\xef\xbb\xbf/iy;
const CLIENT_COMMAND = /^(SYSTEM|SOURCE|CONNECT|TEE|PAGER|EDIT|QUIT|EXIT)\b/;

/** Matches the storage engines whose tables can be converted to InnoDB, because the dump contains their rows. */
const INNODB_CONVERTIBLE_ENGINE = /^(MyISAM|Aria|MEMORY|HEAP|ARCHIVE|CSV|TokuDB|RocksDB)$/i;

/** Patterns of the SQL statements to remove from a dump, each with an optional message for the import report. */
const REMOVED_STATEMENTS: [RegExp, string?][] = [
  [/^(UN)?LOCK TABLES?\b|^ALTER TABLE \S+ (DIS|EN)ABLE KEYS$/],
  [
    /^SET .*\b(SQL_LOG_BIN|GTID_PURGED|GTID_SLAVE_POS)\b|^(CHANGE|START|STOP) (MASTER|REPLICATION|SLAVE|REPLICA|ALL)\b/,
    "Removed GTID, SQL_LOG_BIN and replication settings",
  ],
  [/^(GRANT|REVOKE|SET PASSWORD|FLUSH PRIVILEGES|(CREATE|ALTER|DROP) (USER|ROLE))\b/, "Removed accounts and grants"],
];

/** Matches the SQL keywords that precede the name of a table, sequence or routine. */
const KEYWORD_BEFORE_OBJECT_NAME =
  /^(FROM|JOIN|INTO|UPDATE|TABLE|EXISTS|REFERENCES|CALL|VIEW|TRIGGER|PROCEDURE|FUNCTION|EVENT)$/i;

const unquote = ({ kind, text }: SqlToken): string => (kind === "quoted" ? text.slice(1, -1) : text);
const isWord = (token: SqlToken | undefined, pattern: RegExp): boolean =>
  token?.kind === "word" && pattern.test(token.text);

class MariadbDumpAdapter extends DumpAdapter {
  private delimiter = ";";
  private usesBackslashEscapes = true;
  private dumpedDatabaseName?: string;
  private readonly tables = new Set<string>();

  constructor(private readonly database: string) {
    super();
  }

  protected scanToken(text: string, start: number): number {
    const first = text[start];
    this.lastTokenKind = "end";
    if (first === this.delimiter[0] && text.startsWith(this.delimiter, start)) return start + this.delimiter.length;
    this.lastTokenKind = "quoted";
    if (first === "'" || first === '"' || first === "`")
      return findEndOfQuotedText(text, start, this.usesBackslashEscapes && first !== "`");
    this.lastTokenKind = "symbol";
    if (first === "," || first === "(" || first === ")") return start + 1;
    let end = findEndOfMatch(SQL_WORD_PATTERN, text, start);
    if (end !== undefined) {
      this.lastTokenKind = "word";
      // A custom delimiter can follow a word without a space, as in END$$.
      const delimiter = this.delimiter === ";" ? -1 : text.slice(start, end).indexOf(this.delimiter);
      return delimiter > 0 ? start + delimiter : end;
    }
    this.lastTokenKind = "space";
    if ((end = findEndOfMatch(WHITESPACE_PATTERN, text, start)) !== undefined) return end;
    this.lastTokenKind = "comment";
    if (findEndOfMatch(LINE_COMMENT, text, start) !== undefined) return text.indexOf("\n", start);
    if (text.startsWith("/*", start)) return findPositionAfter("*/", text, start + 2);
    this.lastTokenKind = "symbol";
    // A backslash starts a client command, except in \N, which means NULL.
    if (first === "\\" && (text[start + 1] ?? "N") !== "N") this.refuseClientCommand(text.slice(start, start + 2));
    return start + 1;
  }

  protected readClientDirective(text: string, start: number): [number, string] | undefined {
    const keywordEnd = findEndOfMatch(CLIENT_DIRECTIVE_PATTERN, text, start);
    if (keywordEnd === undefined) return undefined;
    // Remove a UTF-8 byte order mark.
    if (text[start] === "\xef") return [keywordEnd, ""];
    // Remove the comment that enables the mariadb client's sandbox mode.
    if (text[start] === "/") return [findPositionAfter("*/", text, start), ""];
    const end = text.indexOf("\n", start);
    if (end < 0) return [end, ""];
    const delimiter = text.slice(keywordEnd, end).trim();
    if (!/^[^\s\\'"`]+$/.test(delimiter))
      this.throwImportError("the DELIMITER is not valid. Use one such as ;; or $$.");
    this.delimiter = delimiter;
    return [end, `DELIMITER ${delimiter}`];
  }

  protected readComment(comment: string): void {
    if (comment.startsWith("-- Dump completed")) this.hasEndMarker = true;
    this.dumpedDatabaseName ??= /^-- Host: .* Database: (\S+)/.exec(comment)?.[1];
  }

  protected rewriteStatement(tokens: SqlToken[], words: string): string {
    const code = filterCodeTokens(tokens);
    if (CLIENT_COMMAND.test(words)) this.refuseClientCommand(code[0]!.text);
    const removed = REMOVED_STATEMENTS.find(([pattern]) => pattern.test(words));
    if (removed) return this.removeStatement(tokens, removed[1]);
    if (/^(USE|(CREATE|DROP) (DATABASE|SCHEMA)) /.test(words)) {
      const name = code.slice(1).find((token) => !isWord(token, /^(DATABASE|SCHEMA|IF|NOT|EXISTS)$/i));
      if (name) this.recordSourceDatabase((this.dumpedDatabaseName = unquote(name)));
      return this.removeStatement(
        tokens,
        `Removed CREATE DATABASE, DROP DATABASE and USE; the target is ${this.database}`,
      );
    }
    if (/^(SET|CREATE|ALTER) /.test(words)) this.replaceCollations(code);
    if (words.startsWith("SET ")) return this.rewriteSetStatement(tokens, words);
    if (/^ALTER (DATABASE|SCHEMA) (?!DEFAULT|CHAR|COLLATE)\S+ /.test(words)) code[2]!.text = `\`${this.database}\``;
    if (/^(CREATE( OR REPLACE)?|ALTER) TABLE /.test(words)) this.convertTableToInnodb(code);
    else if (/\bCREATE( OR REPLACE)? TEMPORARY TABLE /.test(words)) this.convertTemporaryTables(code);
    if (/^CREATE( OR REPLACE)? SEQUENCE /.test(words)) this.convertSequence(code, words);
    if (/^(CREATE|ALTER) /.test(words)) {
      this.removeDefiner(code);
      this.renameDatabase(code);
    }
    return joinSqlTokens(tokens);
  }

  private rewriteSetStatement(tokens: SqlToken[], words: string): string {
    const text = joinSqlTokens(tokens);
    // The last statement of a dump that was made with --skip-comments.
    if (/^SET (SQL_NOTES|NOTE_VERBOSITY) = @ OLD_/.test(words)) this.hasEndMarker = true;
    if (/\bSQL_MODE =/.test(words)) this.usesBackslashEscapes = !/NO_BACKSLASH_ESCAPES/i.test(text);
    // Turn autocommit and unique checks back on: Galera limits a transaction to 2 GiB, and a replaced collation must
    // not hide duplicate keys.
    const isUnsafe = /\b(AUTOCOMMIT|UNIQUE_CHECKS) =/.test(words);
    return isUnsafe ? `${text} SET autocommit = 1, unique_checks = 1${this.delimiter}` : text;
  }

  /** Replaces MySQL 8 collations with the MariaDB collations that MariaDB 11.4 treats as their equivalents. */
  private replaceCollations(code: SqlToken[]): void {
    for (const [at, token] of code.entries()) {
      const isName = token.kind === "word" || isWord(code[at - 1], /^COLLATE$/i);
      const found = isName && /^utf8mb4_(?:\w+_)?0900_(bin|a[is]_c[is])(?:_ks)?$/i.exec(unquote(token));
      if (!found) continue;
      const variant = found[1]!.toLowerCase();
      token.text = variant === "bin" ? "utf8mb4_nopad_bin" : `utf8mb4_uca1400_nopad_${variant}`;
      this.recordDumpChange(`Replaced collation ${found[0]} with ${token.text}`);
    }
  }

  private convertTableToInnodb(code: SqlToken[]): void {
    this.tables.add(unquote(code.find((token) => !isWord(token, /^(CREATE|ALTER|OR|REPLACE|TABLE|IF|NOT|EXISTS)$/i))!));
    let [depth, original] = [0, ""];
    for (const [at, token] of code.entries()) {
      if (token.kind === "symbol") depth += Number(token.text === "(") - Number(token.text === ")");
      const value = code[at + 2];
      if (token.kind !== "word" || code[at + 1]?.text !== "=" || !value) continue;
      const option = `${token.text}=${unquote(value)}`;
      if (/^ENGINE=/i.test(option) && value.kind === "word" && INNODB_CONVERTIBLE_ENGINE.test(value.text)) {
        original = value.text;
        value.text = "InnoDB";
      } else if (depth > 0) continue;
      else if (/^ENGINE=(?!InnoDB$)/i.test(option))
        this.throwImportError(
          `a table with ${option} cannot be converted to InnoDB. Leave it out with --ignore-table.`,
        );
      else if (/^(ROW_FORMAT=(FIXED|PAGE)$|PAGE_CHECKSUM=|TRANSACTIONAL=)/i.test(option))
        blankOutTokens(code.slice(at, at + 3));
    }
    if (original) this.recordDumpChange(`Converted tables from ${original} to InnoDB`);
  }

  /**
   * Converts temporary tables to InnoDB. They are usually created in stored routines, which would otherwise fail when
   * called.
   */
  private convertTemporaryTables(code: SqlToken[]): void {
    let isInDefinition = false;
    for (const [at, token] of code.entries()) {
      if (isWord(token, /^TEMPORARY$/i)) isInDefinition = true;
      if (token.text === ";" || isWord(token, /^SELECT$/i)) isInDefinition = false;
      const option = code[at - (code[at - 1]?.text === "=" ? 2 : 1)];
      if (!isInDefinition || !isWord(option, /^ENGINE$/i) || !isWord(token, INNODB_CONVERTIBLE_ENGINE)) continue;
      this.recordDumpChange(`Converted temporary tables from ${token.text} to InnoDB`);
      token.text = "InnoDB";
    }
  }

  /** Converts a sequence to InnoDB and NOCACHE. Galera accepts a cached sequence only with INCREMENT BY 0. */
  private convertSequence(code: SqlToken[], words: string): void {
    for (const token of code.slice(3)) if (isWord(token, /^(MyISAM|Aria)$/i)) token.text = "InnoDB";
    if (/ NOCACHE\b| INCREMENT (BY |= )?0\b/.test(words)) return;
    const cache = code.findIndex((token) => isWord(token, /^CACHE$/i));
    if (cache >= 0) blankOutTokens(code.slice(cache, cache + (code[cache + 1]?.text === "=" ? 3 : 2)));
    const engine = code.find((token) => isWord(token, /^ENGINE$/i));
    if (engine) engine.text = `NOCACHE ${engine.text}`;
    else code.at(-1)!.text += " NOCACHE";
    this.recordDumpChange("Changed sequences to NOCACHE");
  }

  /** Removes the DEFINER clause, so that the account that loads the dump becomes the definer. */
  private removeDefiner(code: SqlToken[]): void {
    const kind = code.findIndex((token) => isWord(token, /^(TABLE|VIEW|TRIGGER|PROCEDURE|FUNCTION|EVENT|PACKAGE)$/i));
    const at = code.findIndex((token, index) => isWord(token, /^DEFINER$/i) && code[index + 1]?.text === "=");
    if (at < 0 || at > kind) return;
    blankOutTokens(code.slice(at, at + (["@", "("].includes(code[at + 3]!.text) ? 5 : 3)));
    this.recordDumpChange("Removed DEFINER clauses");
  }

  /**
   * Rewrites references to the dumped database into the target database. `shop`.`x` can also be a column of a table or
   * alias named shop, so only unambiguous references are renamed.
   */
  private renameDatabase(code: SqlToken[]): void {
    const { dumpedDatabaseName: sourceName, database } = this;
    if (sourceName === undefined || sourceName === database) return;
    for (const [at, token] of code.entries()) {
      if (code[at + 1]?.text !== "." || unquote(token) !== sourceName) continue;
      const isDatabase =
        code[at + 3]?.text === "." ||
        (code[at - 1]?.text === "(" && isWord(code[at - 2], /^(NEXT|LAST|SET)VAL$/i)) ||
        (isWord(code[at - 1], KEYWORD_BEFORE_OBJECT_NAME) && !this.tables.has(sourceName));
      if (!isDatabase) continue;
      token.text = `\`${database}\``;
      this.recordDumpChange(`Changed references to database ${sourceName} into ${database}`);
    }
  }
}

function blankOutTokens(tokens: SqlToken[]): void {
  for (const token of tokens) token.text = keepOnlyLineBreaks(token.text);
}
