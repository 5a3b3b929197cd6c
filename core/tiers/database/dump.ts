/** How `ha-cluster import` reads the SQL dumps of a database engine. */
export interface DumpFormat {
  /** The names of the programs that write this dump format, for error messages. */
  dumpProgramNames: string;
  /** Matches the header comment that identifies a dump of this format. */
  header: RegExp;
  /**
   * The database engine's binary dump format: its magic bytes, and the local command that converts standard input to
   * SQL.
   */
  binaryFormat?: { magic: RegExp; command: [string, ...string[]]; install: string };
  createAdapter: (database: string) => DumpAdapter;
}

export interface SqlToken {
  /** `quoted` is a string or a quoted identifier. `space` includes the markers of conditional comments. */
  kind: "space" | "comment" | "word" | "quoted" | "symbol" | "end";
  text: string;
}

export type DumpReport = Pick<DumpAdapter, "warnings" | "notes" | "recordDumpChange">;

/** Just below the longest string that Node.js can hold. */
const MAX_STATEMENT_MIB = 500;
/** Limits the memory for a statement other than INSERT, which is split into tokens. */
const MAX_STATEMENT_TOKENS = 500_000;
/** The words that can begin a dump. Client commands are included, because they have their own error message. */
const FIRST_WORD_OF_DUMP =
  /^(SET|SELECT|CREATE|DROP|ALTER|INSERT|REPLACE|UPDATE|DELETE|TRUNCATE|COPY|USE|START|STOP|BEGIN|COMMIT|LOCK|UNLOCK|DO|CALL|WITH|GRANT|REVOKE|COMMENT|CHANGE|FLUSH|RESET|RENAME|DELIMITER|SYSTEM|SOURCE)$/i;
const EXCERPT_LENGTH = 40;
const BYTE_ORDER_MARK = "\xef\xbb\xbf";

/**
 * Splits an SQL dump into statements, and rewrites or removes those that the cluster's database cannot import. Input
 * and output are latin1 strings, one character per byte, so row data in any encoding passes through unchanged. Line
 * numbers are preserved, so the server's errors refer to the original file.
 */
export abstract class DumpAdapter {
  /** How many times each kind of change was made to the dump, keyed by the change's description. */
  readonly changes = new Map<string, number>();
  /** What the imported database loses, or will do differently from the original. The operator must confirm these. */
  readonly warnings = new Set<string>();
  /** Advice for the operator, about the dump or the application. */
  readonly notes = new Set<string>();
  /** What import-ENGINE.sh needs to know before it loads the first statement. Set by {@link finish}. */
  databaseSetup = "";
  /** Whether the dump read so far ends with the dump program's completion marker. */
  hasEndMarker = false;
  /** The line on which the current statement starts. */
  protected line = 1;
  /** The kind of the token that {@link scanToken} found last. */
  protected lastTokenKind: SqlToken["kind"] = "space";
  private unparsedText = "";
  private rescanAtLength = 0;
  private sourceDatabase?: string;
  private isFromAdminer = false;
  private hasSeenSql = false;

  /** Adds the next chunk of the dump. Returns the rewritten SQL of the statements parsed since the last call. */
  push(chunk: string): string {
    if (this.unparsedText.length > MAX_STATEMENT_MIB * 2 ** 20)
      this.throwImportError(
        `the statement is longer than ${MAX_STATEMENT_MIB} MiB. Check that the file is an SQL dump.`,
      );
    this.unparsedText += chunk;
    // Rescan an incomplete statement only after the buffered text has doubled, so that the total time stays linear.
    return this.unparsedText.length < this.rescanAtLength ? "" : this.adaptPendingStatements();
  }

  /** Returns the remaining rewritten SQL at the end of the dump. Throws if the dump ends inside a statement */
  finish(): string {
    this.unparsedText += "\n";
    const output = this.adaptPendingStatements();
    if (this.unparsedText.trim() !== "" || this.isInsideCopyData())
      throw new Error(
        `The dump is truncated: it ends inside a statement at line ${this.line}. Create or copy it again.`,
      );
    this.databaseSetup = this.finishDatabaseSetup();
    return output + keepOnlyLineBreaks(this.unparsedText).slice(1);
  }

  /**
   * Scans the SQL token at `start` and sets {@link lastTokenKind}. Returns the token's end offset, or -1 if it is incomplete.
   */
  protected abstract scanToken(text: string, start: number): number;

  /**
   * Consumes text between statements that is not SQL, such as a client command. Returns the text's end offset (-1 if
   * incomplete) and its replacement.
   */
  protected abstract readClientDirective(text: string, start: number): [end: number, output: string] | undefined;

  protected readComment(comment: string): void {
    this.isFromAdminer ||= comment.startsWith("-- Adminer ");
    // Adminer ends an export with the time.
    if (this.isFromAdminer && /^-- \d{4}-\d\d-\d\d \d\d:\d\d:\d\d/.test(comment)) this.hasEndMarker = true;
  }

  /** Returns the SQL that replaces a statement of the dump. `words` is the output of {@link normalizeStatementText}. */
  protected abstract rewriteStatement(tokens: SqlToken[], words: string): string;

  protected abstract finishDatabaseSetup(): string;

  protected isInsideCopyData(): boolean {
    return false;
  }

  recordDumpChange(change: string): void {
    this.changes.set(change, (this.changes.get(change) ?? 0) + 1);
  }

  /** Removes a statement from the dump, returning only its line breaks so that line numbers stay the same. */
  protected removeStatement(tokens: SqlToken[], change?: string): string {
    if (change !== undefined) this.recordDumpChange(change);
    return keepOnlyLineBreaks(joinSqlTokens(tokens));
  }

  protected throwImportError(problem: string): never {
    throw new Error(`Cannot import line ${this.line} of the dump: ${problem}`);
  }

  protected refuseClientCommand(command: string): never {
    this.throwImportError(`${JSON.stringify(command)} is a client command, not SQL. Remove it from the dump.`);
  }

  protected recordSourceDatabase(name: string): void {
    if (name !== (this.sourceDatabase ??= name))
      this.throwImportError(
        `it contains more than one database (${this.sourceDatabase} and ${name}). Dump and import each database separately.`,
      );
  }

  private adaptPendingStatements(): string {
    const text = this.unparsedText;
    const output: string[] = [];
    let start = 0;
    let nextBreak = text.indexOf("\n");
    while (start < text.length) {
      const [end, adapted] = this.readClientDirective(text, start) ?? this.readStatement(text, start);
      if (end < 0) break;
      output.push(adapted);
      for (; nextBreak >= 0 && nextBreak < end; nextBreak = text.indexOf("\n", nextBreak + 1)) this.line++;
      start = end;
    }
    this.unparsedText = text.slice(start);
    this.rescanAtLength = Math.min(this.unparsedText.length * 2, MAX_STATEMENT_MIB * 2 ** 20);
    return output.join("");
  }

  /** Reads one statement, or the white space or comment before it. */
  private readStatement(text: string, start: number): [end: number, output: string] {
    if (text.startsWith(BYTE_ORDER_MARK, start)) return [start + BYTE_ORDER_MARK.length, ""];
    const tokens: SqlToken[] = [];
    let isRows = false;
    // A token at the very end of the buffered text may continue in the next chunk, so it counts as incomplete.
    for (let at = start, end; (end = this.scanToken(text, at)) >= 0 && end < text.length; at = end) {
      const { lastTokenKind: kind } = this;
      if (isRows) {
        if (kind === "end") return [end, text.slice(start, end)];
        continue;
      }
      const token = { kind, text: text.slice(at, end) };
      if (!this.hasSeenSql && isCode(token)) {
        const excerpt = text.slice(at, at + EXCERPT_LENGTH);
        // The next chunk may turn this token into the start of a comment.
        if (excerpt.length < EXCERPT_LENGTH && !excerpt.includes("\n")) break;
        this.requireSqlAtStart(token, excerpt);
      }
      if (at === start) {
        if (kind === "comment") this.readComment(token.text);
        if (kind === "comment" || kind === "end" || token.text.trim() === "")
          return [end, keepOnlyLineBreaks(token.text)];
        isRows = /^(INSERT|REPLACE)$/i.test(token.text);
        if (isRows) this.hasEndMarker = false;
      }
      if (tokens.push(token) > MAX_STATEMENT_TOKENS)
        this.throwImportError("the statement does not end. Check that the rest of the file is SQL.");
      if (kind !== "end") continue;
      this.hasEndMarker = false;
      return [end, this.rewriteStatement(tokens, normalizeStatementText(tokens))];
    }
    return [-1, ""];
  }

  /** A CSV file's first column may have the name of an SQL command, but a separator follows it. */
  private requireSqlAtStart(first: SqlToken, excerpt: string): void {
    this.hasSeenSql = isWord(first, FIRST_WORD_OF_DUMP) && excerpt[first.text.length] !== ",";
    if (this.hasSeenSql) return;
    const printable = /^[ -~]*/.exec(excerpt)![0];
    throw new Error(
      `The file is not an SQL dump: line ${this.line} starts with ${printable ? JSON.stringify(printable) : "binary data"}. Create a dump as in docs/import.md. To load a CSV file, use the database's own client.`,
    );
  }
}

export const unquote = ({ kind, text }: SqlToken): string => (kind === "quoted" ? text.slice(1, -1) : text);

export const isWord = (token: SqlToken | undefined, pattern: RegExp): boolean =>
  token?.kind === "word" && pattern.test(token.text);

export function blankOutTokens(tokens: SqlToken[]): void {
  for (const token of tokens) token.text = keepOnlyLineBreaks(token.text);
}

export const joinSqlTokens = (tokens: SqlToken[]): string => tokens.map(({ text }) => text).join("");

export const keepOnlyLineBreaks = (text: string): string => text.replace(/[^\n]+/g, "");

/**
 * Returns the SQL tokens without white space, comments and the terminator. The tokens are not copied, so changing their
 * text changes the statement.
 */
export const filterCodeTokens = (tokens: SqlToken[]): SqlToken[] => tokens.filter(isCode);

const isCode = ({ kind }: SqlToken): boolean => kind === "word" || kind === "quoted" || kind === "symbol";

/**
 * Formats a statement as uppercase words separated by spaces, with `?` for quoted text, so that patterns never match
 * inside a string literal.
 */
function normalizeStatementText(tokens: SqlToken[]): string {
  return filterCodeTokens(tokens)
    .map(({ kind, text }) => (kind === "quoted" ? "?" : text.toUpperCase()))
    .join(" ");
}

/** Returns the offset after the quoted SQL text that opens at `start`, or -1 if the closing quote is missing. */
export function findEndOfQuotedText(text: string, start: number, hasEscapes: boolean): number {
  const quote = text.charCodeAt(start);
  for (let at = start + 1; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === 0x5c && hasEscapes) at++;
    else if (code === quote && text.charCodeAt(++at) !== quote) return at;
  }
  return -1;
}

/** Returns the offset after the next occurrence of `closer` in `text`, or -1 if there is none. */
export function findPositionAfter(closer: string, text: string, start: number): number {
  const at = text.indexOf(closer, start);
  return at < 0 ? -1 : at + closer.length;
}

/**
 * Returns the end offset of a sticky regular expression's match at `start`, or undefined if it does not match there.
 */
export function findEndOfMatch(pattern: RegExp, text: string, start: number): number | undefined {
  pattern.lastIndex = start;
  return pattern.test(text) ? pattern.lastIndex : undefined;
}
