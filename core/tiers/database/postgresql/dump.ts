import {
  filterCodeTokens,
  DumpAdapter,
  type DumpFormat,
  findPositionAfter,
  findEndOfQuotedText,
  joinSqlTokens,
  findEndOfMatch,
  type SqlToken,
  blankOutTokens,
  isWord,
  unquote,
} from "../dump.ts";
import { chooseLocale } from "./chooseLocale.ts";

export const POSTGRESQL_DUMP: DumpFormat = {
  dumpProgramNames: "pg_dump",
  header: /^-- (PostgreSQL database (cluster )?dump|Adminer \S+ PostgreSQL)/m,
  binaryFormat: {
    magic: /^(PGDMP|toc\.dat\0)/,
    command: ["pg_restore", "--create", "--file=-"],
    install: "postgresql-client",
  },
  createAdapter: () => new PostgresqlDumpAdapter(),
};

/** Starts the comment in which `ha-cluster export` states the database's locale. */
export const LOCALE_HEADER = "-- ha-cluster: locale ";

const WHITESPACE_PATTERN = /[ \t\r\n]+/y;
const SQL_WORD_PATTERN = /[\w\x80-\xff][\w$\x80-\xff]*/y;
const DOLLAR_QUOTE = /\$(?:[A-Za-z_\x80-\xff][\w\x80-\xff]*)?\$/y;
const END_OF_COPY = /\\\.\r?\n/y;

/** Patterns of the SQL statements to remove from a dump, each with an optional message for the import report. */
const REMOVED_STATEMENTS: [RegExp, string?][] = [
  [
    /^ALTER (?!.* RENAME ).* OWNER TO \S+$|^(RE)?SET (SESSION AUTHORIZATION|ROLE)\b/,
    "Removed owners; the database's owner owns all objects",
  ],
  [/^(GRANT|REVOKE|ALTER DEFAULT PRIVILEGES|(CREATE|ALTER|DROP) ROLE) /, "Removed roles and grants"],
  [/^(CREATE|ALTER|DROP|COMMENT ON) DATABASE /, "Removed CREATE, ALTER and DROP DATABASE"],
  [/^COMMENT ON EXTENSION /, "Removed comments on extensions"],
  [/^CREATE EXTENSION (IF NOT EXISTS )?PG_STAT_STATEMENTS\b/, "Removed the extension pg_stat_statements"],
  [/^(ALTER|COMMENT ON) (EVENT TRIGGER|SUBSCRIPTION) /],
  // Adminer writes this command of the MySQL client for PostgreSQL too.
  [/^DELIMITER$/],
  // transaction_timeout is unknown before PostgreSQL 17, and the schema public exists in every new database.
  [/^SET (TRANSACTION_TIMEOUT|DEFAULT_TABLESPACE) |^CREATE SCHEMA PUBLIC$/],
];

class PostgresqlDumpAdapter extends DumpAdapter {
  private isInCopy = false;
  private usesBackslashEscapes = false;
  private hasSeenCreateStatement = false;
  private locale?: string;
  private readonly extensionSchemas: string[] = [];

  protected scanToken(text: string, start: number): number {
    const first = text[start];
    this.lastTokenKind = "quoted";
    if (first === "'" || first === '"')
      return findEndOfQuotedText(text, start, this.usesBackslashEscapes && first === "'");
    if ((first === "E" || first === "e") && text[start + 1] === "'") return findEndOfQuotedText(text, start + 1, true);
    let end = first === "$" ? findEndOfMatch(DOLLAR_QUOTE, text, start) : undefined;
    if (end !== undefined) return findPositionAfter(text.slice(start, end), text, end);
    this.lastTokenKind = "word";
    if ((end = findEndOfMatch(SQL_WORD_PATTERN, text, start)) !== undefined) return end;
    this.lastTokenKind = "space";
    if ((end = findEndOfMatch(WHITESPACE_PATTERN, text, start)) !== undefined) return end;
    this.lastTokenKind = "comment";
    if (text.startsWith("--", start)) return text.indexOf("\n", start);
    if (text.startsWith("/*", start)) return endOfNestedComment(text, start);
    if (first === "\\") this.refuseClientCommand(/^\S*/.exec(text.slice(start, start + 20))![0]);
    // Semicolons also split the body of a rule or of a BEGIN ATOMIC function. The parts pass through unchanged.
    this.lastTokenKind = first === ";" ? "end" : "symbol";
    return start + 1;
  }

  protected readClientDirective(text: string, start: number): [number, string] | undefined {
    if (!this.isInCopy && text[start] !== "\\") return undefined;
    const end = findPositionAfter("\n", text, start);
    if (end < 0) return [end, ""];
    const line = text.slice(start, end);
    if (this.isInCopy) {
      this.isInCopy = findEndOfMatch(END_OF_COPY, text, start) === undefined;
      return [end, line];
    }
    const [command = "", ...parameters] = line.trim().split(/\s+/);
    if (command === "\\connect" || command === "\\c") {
      this.recordSourceDatabase(parameters.join(" "));
      this.recordDumpChange("Removed \\connect");
    } else if (!["\\restrict", "\\unrestrict", "\\encoding"].includes(command)) this.refuseClientCommand(command);
    return [end, "\n"];
  }

  protected finishDatabaseSetup(): string {
    if (this.locale === undefined)
      this.warnings.add(
        "the dump states no locale, so text will sort by code point: Zoe before apple. To keep the original order, dump with pg_dump --create or -Fc.",
      );
    return `LOCALE=${this.locale ?? ""}\nEXTENSIONS=${this.extensionSchemas.join(" ")}\n`;
  }

  protected override readComment(comment: string): void {
    super.readComment(comment);
    if (/^-- PostgreSQL database (cluster )?dump complete/.test(comment)) this.hasEndMarker = true;
    if (comment.startsWith(LOCALE_HEADER)) this.locale ??= comment.slice(LOCALE_HEADER.length).trim();
  }

  protected override isInsideCopyData(): boolean {
    return this.isInCopy;
  }

  protected rewriteStatement(tokens: SqlToken[], words: string): string {
    const code = filterCodeTokens(tokens);
    if (words.startsWith("CREATE DATABASE ")) this.locale = chooseLocale(code, this);
    if (words.startsWith("CREATE EXTENSION ")) this.recordExtensionSchema(code);
    if (/^(ALTER DEFAULT PRIVILEGES (.* )?)?REVOKE .* FROM (.* )?PUBLIC\b/.test(words))
      return rewriteRevoke(tokens, code, words);
    if (/^ALTER DATABASE \S+ SET (?!TABLESPACE )/.test(words)) {
      // These would also apply to the sessions that manage the database's users.
      if (!/ SET (ROLE|DEFAULT_TRANSACTION_READ_ONLY) /.test(words))
        return runOrWarn(tokens, "a setting of the database", code[2]);
      this.warnings.add(`skipped the database's setting ${code[4]!.text}.`);
    }
    if (/^ALTER ROLE \S+ (IN DATABASE \S+ )?SET /.test(words))
      this.warnings.add(`skipped the settings of role ${code[2]!.text}.`);
    const privileged = /^CREATE (EVENT TRIGGER|SUBSCRIPTION) /.exec(words)?.[1]?.toLowerCase();
    if (privileged) {
      const name = code[privileged.split(" ").length + 1]!.text;
      this.warnings.add(`skipped ${privileged} ${name}, which only a superuser can create.`);
      return this.removeStatement(tokens);
    }
    const removed = REMOVED_STATEMENTS.find(([pattern]) => pattern.test(words));
    if (removed) return this.removeStatement(tokens, removed[1]);
    if (!this.hasSeenCreateStatement && /^(DROP|ALTER .* DROP) /.test(words))
      return this.removeStatement(tokens, "Removed the DROP statements of --clean");
    this.hasSeenCreateStatement ||= words.startsWith("CREATE ");
    if (words.startsWith("SET STANDARD_CONFORMING_STRINGS "))
      this.usesBackslashEscapes = /off/i.test(code.at(-1)!.text);
    this.isInCopy = /^COPY .* FROM STDIN\b/.test(words);
    if (/^(CREATE|ALTER|COMMENT ON) PUBLICATION /.test(words)) return runOrWarn(tokens, "a publication");
    // The schema already exists if it holds one of `database.extensions`.
    if (/^CREATE SCHEMA \S+$/.test(words)) code[1]!.text += " IF NOT EXISTS";
    return joinSqlTokens(tokens);
  }

  private recordExtensionSchema(code: SqlToken[]): void {
    const names = code.map((token) => (token.kind === "word" ? token.text.toLowerCase() : unquote(token)));
    const found = / ([\w-]+?) (?:with )?schema ([\w-]+)$/.exec(names.join(" "));
    if (found) this.extensionSchemas.push(`${found[1]!}:${found[2]!}`);
  }
}

/** Keeps a REVOKE from PUBLIC, without the roles of the old server. */
function rewriteRevoke(tokens: SqlToken[], code: SqlToken[], words: string): string {
  const from = code.findLastIndex((token) => isWord(token, /^FROM$/i));
  blankOutTokens(code.slice(from + 1));
  code[from]!.text += " PUBLIC";
  if (words.startsWith("ALTER DEFAULT PRIVILEGES FOR "))
    blankOutTokens(
      code.slice(
        3,
        code.findIndex((token) => isWord(token, /^(IN|REVOKE)$/i)),
      ),
    );
  return runOrWarn(tokens, "a REVOKE", / ON DATABASE \S+ FROM /.test(words) ? code[from - 1] : undefined);
}

/**
 * Wraps a statement that the database's owner may not be able to run, so that its failure is only a warning.
 *
 * @param databaseName the token to replace with the name of the database that is being loaded
 */
function runOrWarn(tokens: SqlToken[], description: string, databaseName?: SqlToken): string {
  const quote = (text: string): string => `E'${text.replace(/['\\]/g, "$&$&")}'`;
  const template = tokens.map((token) => (token === databaseName ? "%I" : token.text.replaceAll("%", "%%"))).join("");
  const run = `EXECUTE format(${quote(template)}, current_database())`;
  return `DO ${quote(`BEGIN ${run}; EXCEPTION WHEN OTHERS THEN RAISE WARNING 'skipped ${description}: %', SQLERRM; END`)};`;
}

function endOfNestedComment(text: string, start: number): number {
  const marker = /\/\*|\*\//g;
  marker.lastIndex = start;
  for (let depth = 0, found; (found = marker.exec(text));) {
    depth += found[0] === "/*" ? 1 : -1;
    if (depth === 0) return marker.lastIndex;
  }
  return -1;
}
