/**
 * Patterns for configuration text that may be followed by a secret. The rest of a matching line is redacted; the file
 * name and line number are enough to find it.
 */
const SECRET_PREFIX_PATTERNS = [
  /auth_pass|passw(or)?d|passphrase|\bpass\b|stats auth|authorization|bearer|secret|token|[-_]key\b|apikey/,
  /\bbasic\\? /,
  /^(pre)?setenv \S+|^\$\w+=|^set-var(-fmt)? \S+/,
  /^(tcp-check send\S*|http-check send .*?\b(hdr \S+|body))/,
  // Values of request headers, and the values that headers, cookies and URL parameters are compared with.
  /^(http-request (set|add|replace)-(header|value) (?!host |x-forwarded-|x-real-ip )\S+|reqi?(add|rep) [^:\s]*)/,
  /\b(f?hdr\w*\((?!host\))|cook\w*\(|urlp\w*\(|url_param\()[^)]*\)/,
  /\?\w+=|\\r\\n/,
  // The arguments of notify and health check scripts may contain secrets.
  /\b(notify\w*|script|misc_path|quorum_up|quorum_down|command) [^\s]+(?= )/,
].map(({ source }) => new RegExp(source, "i"));

/** Removes passwords and control characters from an HAProxy or keepalived directive, so that it is safe to print. */
export function redactDirective(text: string): string {
  const printable = text.replaceAll(/\p{Cc}/gu, " ").replaceAll(/(?<=:\/\/)[^\s/]*@/g, "***@");
  const matches = SECRET_PREFIX_PATTERNS.map((pattern) => pattern.exec(printable)).filter((match) => match !== null);
  const end = Math.min(printable.length, ...matches.map((match) => match.index + match[0].length));
  return end === printable.length ? printable : `${printable.slice(0, end).trimEnd()} ***`;
}
