import { CST, Lexer } from "yaml";
import { formatLineLocation } from "./limits.ts";
import type { Problem } from "./problems.ts";

/** Finds invisible characters that make a stack file mean something other than what an editor shows. */
export function checkWhitespace(text: string): Problem | undefined {
  const nul = text.indexOf("\0");
  if (nul >= 0)
    return {
      path: formatLineLocation(text, nul),
      cause: "contains a NUL byte, so the file is UTF-16 or binary",
      hint: "save the file as UTF-8",
    };
  const carriageReturn = text.search(/\r(?!\n)/);
  if (carriageReturn >= 0)
    return {
      path: formatLineLocation(text, carriageReturn),
      cause: "ends with a carriage return (CR) that no line feed (LF) follows",
      hint: "save the file with LF or CRLF line ends",
    };
  const space = findMisplacedNonBreakingSpace(text);
  if (space === undefined) return undefined;
  const codePoint = text.charCodeAt(space).toString(16).toUpperCase().padStart(4, "0");
  return {
    path: formatLineLocation(text, space),
    cause: `has a non-breaking space (U+${codePoint}) where YAML needs an ordinary space`,
    hint: "replace the non-breaking spaces, which often come with text copied from a web page; put a value that needs one in quotes",
  };
}

/** A non-breaking space as indentation, or after a key's colon or a list's dash. YAML reads it as part of an unquoted value. */
const MISPLACED_NBSP_PATTERN = /(?:^ *(?:-|[\w.:-]+:)?)[\u00a0\u2007\u202f]/m;

/**
 * Returns the offset of the first non-breaking space where YAML needs an ordinary space. Comments, quoted values and
 * block values are skipped.
 */
function findMisplacedNonBreakingSpace(text: string): number | undefined {
  let offset = 0;
  let previous = "";
  let isBlockValue = false;
  for (const lexeme of new Lexer().lex(text)) {
    if (previous === CST.SCALAR) {
      const found = isBlockValue ? null : MISPLACED_NBSP_PATTERN.exec(lexeme);
      if (found) return offset + found.index + found[0].length - 1;
      isBlockValue = false;
    } else if (CST.tokenType(lexeme) === "block-scalar-header") {
      isBlockValue = true;
    }
    // The YAML lexer inserts these control tokens itself, so they do not count towards the file offset.
    if (lexeme !== CST.SCALAR && lexeme !== CST.DOCUMENT && lexeme !== CST.FLOW_END) offset += lexeme.length;
    previous = lexeme;
  }
  return undefined;
}
