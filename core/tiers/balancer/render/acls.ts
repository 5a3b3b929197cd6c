/** haproxy reads at most 64 words per line, and before 2.2 at most 2048 characters. A rule can contain two lists. */
const MAX_ACL_VALUES_PER_LINE = 16;
const MAX_ACL_CHARACTERS_PER_LINE = 700;

/**
 * Builds the conditions of one section of haproxy.cfg. A list that is too long for a rule's line becomes a named ACL.
 */
export class HaproxyAclBuilder {
  private readonly names = new Map<string, string>();
  /** The `acl` lines, which must precede the rules that use them. */
  declarations = "";

  /** A condition that is true if `criterion`, with its flags, matches any of the values. */
  anyOf(criterion: string, values: readonly string[]): string {
    const inline = `{ ${criterion} ${values.join(" ")} }`;
    const lines = splitAclValuesIntoLines(values);
    if (lines.length <= 1) return inline;
    let name = this.names.get(inline);
    if (name === undefined) {
      name = `list-${this.names.size + 1}`;
      this.names.set(inline, name);
      for (const line of lines) this.declarations += `    acl ${name} ${criterion} ${line.join(" ")}\n`;
    }
    return name;
  }
}

function splitAclValuesIntoLines(values: readonly string[]): string[][] {
  const lines: string[][] = [];
  for (const value of values) {
    const line = lines.at(-1);
    if (
      line &&
      line.length < MAX_ACL_VALUES_PER_LINE &&
      [...line, value].join(" ").length <= MAX_ACL_CHARACTERS_PER_LINE
    )
      line.push(value);
    else lines.push([value]);
  }
  return lines;
}
