import {
  filterCodeTokens,
  DumpAdapter,
  type DumpFormat,
  findPositionAfter,
  findEndOfQuotedText,
  joinSqlTokens,
  findEndOfMatch,
  type SqlToken,
} from "../dump";

export const POSTGRESQL_DUMP: DumpFormat = {
  dumpProgramNames: "pg_dump",
  header: /^-- PostgreSQL database (cluster )?dump/m,
  binaryFormat: { magic: "PGDMP", command: ["pg_restore", "--file=-"], install: "postgresql-client" },
  createAdapter: () => new PostgresqlDumpAdapter(),
};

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
  // transaction_timeout is unknown before PostgreSQL 17, and the schema public exists in every new database.
  [/^SET (TRANSACTION_TIMEOUT|DEFAULT_TABLESPACE) |^CREATE SCHEMA PUBLIC$/],
];

class PostgresqlDumpAdapter extends DumpAdapter {
  private isInCopy = false;
  private usesBackslashEscapes = false;
  private hasSeenCreateStatement = false;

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

  protected readComment(comment: string): void {
    if (/^-- PostgreSQL database (cluster )?dump complete/.test(comment)) this.hasEndMarker = true;
  }

  protected override isInsideCopyData(): boolean {
    return this.isInCopy;
  }

  protected rewriteStatement(tokens: SqlToken[], words: string): string {
    const removed = REMOVED_STATEMENTS.find(([pattern]) => pattern.test(words));
    if (removed) return this.removeStatement(tokens, removed[1]);
    if (!this.hasSeenCreateStatement && /^(DROP|ALTER .* DROP) /.test(words))
      return this.removeStatement(tokens, "Removed the DROP statements of --clean");
    this.hasSeenCreateStatement ||= words.startsWith("CREATE ");
    if (words.startsWith("SET STANDARD_CONFORMING_STRINGS "))
      this.usesBackslashEscapes = /off/i.test(filterCodeTokens(tokens).at(-1)!.text);
    this.isInCopy = /^COPY .* FROM STDIN\b/.test(words);
    return joinSqlTokens(tokens);
  }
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
