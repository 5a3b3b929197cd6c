import {
  filterCodeTokens,
  DumpAdapter,
  type DumpFormat,
  findPositionAfter,
  findEndOfQuotedText,
  joinSqlTokens,
  findEndOfMatch,
  blankOutTokens,
  isWord,
  unquote,
} from "../dump.ts";
import type { SqlToken } from "../dump.ts";
import { DumpCollations } from "./dumpCollations.ts";
import { TableKeys } from "./tableKeys.ts";

export const MARIADB_DUMP: DumpFormat = {
  dumpProgramNames: "mysqldump or mariadb-dump",
  header: /^-- ((MySQL|MariaDB) dump|phpMyAdmin SQL Dump|Adminer \S+ (MySQL|MariaDB))/m,
  createAdapter: (database) => new MariadbDumpAdapter(database),
};

const WHITESPACE_PATTERN = /[ \t\r\n]+|\/\*M?!\d*|\*\//y;
const SQL_WORD_PATTERN = /[\w$\x80-\xff]+/y;
const LINE_COMMENT = /#|--[ \t\r\n]/y;
const CLIENT_DIRECTIVE_PATTERN = /delimiter[ \t]|\/\*M?!999999\\-/iy;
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

const OBJECT_KIND = /^(TABLE|VIEW|TRIGGER|PROCEDURE|FUNCTION|EVENT|PACKAGE)$/i;
const BUILT_IN_QUALIFIER = /^(NEW|OLD|\d+|information_schema|performance_schema|mysql|sys)$/i;

/** Opens a conditional comment for MySQL 5.7 or later, which MariaDB ignores. */
const MYSQL_ONLY_COMMENT = /^\/\*!(507\d\d|[89]\d{4})$/;

class MariadbDumpAdapter extends DumpAdapter {
  private delimiter = ";";
  private usesBackslashEscapes = true;
  private dumpedDatabaseName?: string;
  private isFromPhpMyAdmin = false;
  private lacksRoutines = false;
  private readonly tables = new Set<string>();
  private readonly convertedTables = new Map<string, TableKeys>();
  private readonly collations = new DumpCollations(this);
  private readonly database: string;

  constructor(database: string) {
    super();
    this.database = database;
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

  protected override readComment(comment: string): void {
    super.readComment(comment);
    if (comment.startsWith("-- Dump completed")) this.hasEndMarker = true;
    if (/^-- (MySQL|MariaDB) dump/.test(comment)) this.lacksRoutines = true;
    if (comment.startsWith("-- Dumping routines")) this.lacksRoutines = false;
    this.isFromPhpMyAdmin ||= comment.startsWith("-- phpMyAdmin SQL Dump");
    this.collations.isFromMysql8 ||= /^-- (Server version:?|Adminer \S+ MySQL)\s+[89]\./.test(comment);
    this.dumpedDatabaseName ??= /^-- Host: .* Database: (\S+)/.exec(comment)?.[1];
    // phpMyAdmin translates the word "Database".
    if (this.isFromPhpMyAdmin) this.dumpedDatabaseName ??= /^-- [^`]+: `(.+)`/.exec(comment)?.[1];
  }

  protected finishDatabaseSetup(): string {
    if (this.lacksRoutines)
      this.notes.add(
        "the dump was made without --routines. If the database has stored procedures or functions, dump it again.",
      );
    return this.collations.finish();
  }

  protected rewriteStatement(tokens: SqlToken[], words: string): string {
    removeMysqlAlternatives(tokens);
    const code = filterCodeTokens(tokens);
    if (CLIENT_COMMAND.test(words)) this.refuseClientCommand(code[0]!.text);
    const removed = REMOVED_STATEMENTS.find(([pattern]) => pattern.test(words));
    if (removed) return this.removeStatement(tokens, removed[1]);
    if (this.isFromPhpMyAdmin && /^(COMMIT$|SET COLLATION_CONNECTION = @ OLD_)/.test(words)) this.hasEndMarker = true;
    if (/^(SET|CREATE|ALTER) /.test(words)) this.collations.replaceNames(code);
    if (/^(CREATE|ALTER) (DATABASE|SCHEMA) /.test(words)) {
      this.collations.addImpliedNames(code);
      this.collations.recordDatabase(code);
    }
    if (/^(USE|(CREATE|DROP) (DATABASE|SCHEMA)) /.test(words)) {
      const name = code.slice(1).find((token) => !isWord(token, /^(DATABASE|SCHEMA|IF|NOT|EXISTS)$/i));
      if (name) this.recordSourceDatabase((this.dumpedDatabaseName = unquote(name)));
      return this.removeStatement(
        tokens,
        `Removed CREATE DATABASE, DROP DATABASE and USE; the target is ${this.database}`,
      );
    }
    if (words.startsWith("SET ")) return this.rewriteSetStatement(tokens, words);
    if (/^ALTER (DATABASE|SCHEMA) (?!DEFAULT|CHAR|COLLATE)\S+ /.test(words)) code[2]!.text = `\`${this.database}\``;
    if (/^(CREATE( OR REPLACE)?|ALTER) TABLE /.test(words)) this.convertTableToInnodb(code);
    else if (/\bCREATE( OR REPLACE)? TEMPORARY TABLE /.test(words)) this.convertTemporaryTables(code);
    if (/^CREATE( OR REPLACE)? SEQUENCE /.test(words)) this.convertSequence(code, words);
    return /^(CREATE|ALTER) /.test(words) ? this.rewriteDefinition(tokens, code, words) : joinSqlTokens(tokens);
  }

  private rewriteDefinition(tokens: SqlToken[], code: SqlToken[], words: string): string {
    const { kind, name } = findDefinedObject(code);
    const { collations, delimiter } = this;
    const viewCollation = kind === "view" && collations.isFromMysql8 && collations.chooseForView(code);
    this.removeDefiner(code);
    this.renameDatabase(code, `${kind} ${name}`);
    this.adaptMysqlOnlyClauses(tokens, `${kind} ${name}`);
    collations.addImpliedNames(code);
    if (kind === "table") collations.recordTable(code);
    if (kind === "table" && words.includes(" ? JSON "))
      this.notes.add(
        "MariaDB stores and compares JSON columns as text. In queries, replace -> and ->> with JSON_EXTRACT and JSON_VALUE.",
      );
    if (kind === "event") this.notes.add(`event ${name} runs only where event_scheduler is on.`);
    const text = joinSqlTokens(tokens);
    return viewCollation
      ? `SET @ha_cluster_collation = @@collation_connection, collation_connection = ${viewCollation}${delimiter} ${text} SET collation_connection = @ha_cluster_collation${delimiter}`
      : text;
  }

  private adaptMysqlOnlyClauses(tokens: SqlToken[], object: string): void {
    for (const [at, token] of tokens.entries()) {
      if (!MYSQL_ONLY_COMMENT.test(token.text)) continue;
      const end = tokens.findIndex(({ text }, index) => index > at && text === "*/");
      const clause = joinSqlTokens(tokens.slice(at + 1, end)).trim();
      // Invisible indexes have the same keyword, but an earlier version.
      if (token.text === "/*!80023" && clause === "INVISIBLE") token.text = "/*!";
      else if (!clause.endsWith("ENCRYPTION='N'"))
        this.warnings.add(`${object} loses its clause ${clause}, which only MySQL reads.`);
    }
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

  private convertTableToInnodb(code: SqlToken[]): void {
    const { name, body } = findDefinedObject(code);
    this.tables.add(name);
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
    if (original && body[0]?.text === "(") this.convertedTables.set(name, new TableKeys());
    const keys = this.convertedTables.get(name);
    keys?.read(body);
    const column = keys?.groupedCounter;
    if (column !== undefined)
      this.throwImportError(
        `table ${name} must become InnoDB, which needs a key that starts with the AUTO_INCREMENT column. ` +
          `On the old server, run ALTER TABLE \`${name}\` ADD KEY (\`${column}\`), and dump again. New rows are then numbered across the table, not per group.`,
      );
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
    const kind = code.findIndex((token) => isWord(token, OBJECT_KIND));
    const at = code.findIndex((token, index) => isWord(token, /^DEFINER$/i) && code[index + 1]?.text === "=");
    if (at < 0 || at > kind) return;
    blankOutTokens(code.slice(at, at + (["@", "("].includes(code[at + 3]!.text) ? 5 : 3)));
    this.recordDumpChange("Removed DEFINER clauses");
  }

  /**
   * Rewrites references to the dumped database into the target database. `shop`.`x` can also be a column of a table or
   * alias named shop, so only unambiguous references are renamed.
   */
  private renameDatabase(code: SqlToken[], object: string): void {
    const { dumpedDatabaseName: sourceName, database } = this;
    const localNames = new Set(
      code.filter(({ text }, at) => code[at + 1]?.text !== "." && !text.startsWith("'")).map(unquote),
    );
    const hasDynamicSql = code.some((token) => isWord(token, /^(PREPARE|IMMEDIATE)$/i));
    const warn = (name: string) =>
      this.warnings.add(
        `${object} seems to use database ${name}, and may fail when it runs. The imported tables are in ${database}.`,
      );
    for (const [at, token] of code.entries()) {
      const name = unquote(token);
      if (hasDynamicSql && sourceName && sourceName !== database && name.replaceAll("`", "").includes(`${sourceName}.`))
        warn(sourceName);
      if (code[at + 1]?.text !== "." || code[at - 1]?.text === "." || name === database) continue;
      const followsKeyword = isWord(code[at - 1], KEYWORD_BEFORE_OBJECT_NAME);
      const isForeign = !localNames.has(name) && !BUILT_IN_QUALIFIER.test(name);
      const isDatabase =
        isForeign ||
        code[at + 3]?.text === "." ||
        (code[at - 1]?.text === "(" && isWord(code[at - 2], /^(NEXT|LAST|SET)VAL$/i)) ||
        (followsKeyword && !this.tables.has(name));
      if (name === sourceName && isDatabase) {
        token.text = `\`${database}\``;
        this.recordDumpChange(`Changed references to database ${sourceName} into ${database}`);
      } else if (followsKeyword && (isForeign || name === sourceName)) warn(name);
    }
  }
}

/** Removes the collation for MySQL that an export writes after MariaDB's; see server/galera-portable.pl. */
function removeMysqlAlternatives(tokens: SqlToken[]): void {
  const COMMENT_TOKENS = 5;
  for (let at = tokens.length - 1; at >= COMMENT_TOKENS; at--)
    if (tokens[at]!.text === "/*!80000" && tokens[at - COMMENT_TOKENS]!.text === "/*M!100000")
      tokens.splice(at, COMMENT_TOKENS);
}

/** Returns what a CREATE or ALTER statement defines, and the tokens after its name. */
function findDefinedObject(code: SqlToken[]): { kind: string; name: string; body: SqlToken[] } {
  const kindAt = Math.max(
    1,
    code.findIndex((token) => isWord(token, OBJECT_KIND)),
  );
  const rest = code.slice(kindAt + 1);
  while (isWord(rest[0], /^(IF|NOT|EXISTS)$/i)) rest.shift();
  const [name, ...body] = rest.slice(rest[1]?.text === "." ? 2 : 0);
  return { kind: code[kindAt]!.text.toLowerCase(), name: name ? unquote(name) : "", body };
}
