import type { ConfigLine } from "../../../core/base/configLine.ts";

/** One word of a configuration file, with its quotes and escapes. */
const WORD = String.raw`(?:\\.|"(?:\\.|[^"\\\n])*"|'[^'\n]*'|[^\s"'\\])+`;

/** Matches the name of a header, cookie, URL parameter or variable that usually holds a secret. */
export const SECRET_NAME = String.raw`[\w.-]*(?:auth|token|secret|passw|key)[\w.-]*`;

/** Each kind of secret, with patterns for the preceding text and the value. A space matches spaces and tabs. */
const SECRET_PATTERNS = [
  ["private-key", "", String.raw`-----BEGIN [A-Z\s]*PRIVATE KEY-----[^]*?-----END [A-Z\s]*KEY-----`],
  ["vrrp-password", "auth_pass ", String.raw`"[^"\n]*"|\S+`],
  ["stats-password", String.raw`stats auth (?:[^\s:"']+:)?`, WORD],
  ["user-password", String.raw`\buser \S+ (?:groups \S+ )?(?:insecure-)?password `, WORD],
  ["authorization", String.raw`authorization.*\b(?:basic|bearer)\\? `, String.raw`[\w+/=.~-]+`],
  ["check-password", String.raw`tcp-check send ["']?auth\\? `, String.raw`.+?(?=\\r|\\n|$)`],
  ["key", "(?:dynamic-cookie-key|cluster-secret) ", WORD],
  ["variable", String.raw`(?:setenv (?:${SECRET_NAME}|\w*pass) |\$(?:${SECRET_NAME}|\w*(?:pass|pw))=)`, WORD],
  [
    "header",
    String.raw`(?:(?:request (?:set|add)-header|\bhdr) ${SECRET_NAME}) (?!["']?%|["']?(?:basic|bearer))`,
    WORD,
  ],
  [
    "token",
    String.raw`\b(?:(?:f?hdr|cook|urlp|url_param)\w*\(${SECRET_NAME}\)|http_auth_(?:bearer|pass)) (?:-i |-m \w+ )*(?![-}#])`,
    String.raw`${WORD}(?: (?![}#])${WORD})*`,
  ],
  ["url-password", String.raw`://[^\s/:@]+:`, String.raw`[^\s/@]+(?=@)`],
  ["token", `[?&]${SECRET_NAME}=(?!%)`, String.raw`[^\s&"'\\]+`],
  ["script-password", String.raw`(?:--password(?:=| )| -p(?<=(?:script|notify).*)|-cli.* -a )'?`, String.raw`[^\s"']+`],
  ["script-password", String.raw`\bcurl\b.* (?:-[a-z]*u|--user) '?[^\s:]+:`, String.raw`[^\s"']+`],
  ["variable", String.raw`[\s"]\w*(?:password|_pwd|_auth|token|secret)='?`, String.raw`[^\s"']+`],
  ["key", String.raw`jwt_verify\([^,\n]+,["']?(?!/)`, String.raw`[^\s"')]+`],
].map(([kind, before, value]) => ({
  kind: kind!,
  pattern: new RegExp(`(${before!})(${value!})`.replaceAll(" ", String.raw`[ \t]+`), "gim"),
}));

/**
 * Replaces the passwords and private keys in a file with `<secret:NAME>`, also in comments, and adds them to `secrets`.
 * Inserting the secrets again gives the original text.
 */
export function extractSecrets(text: string, secrets: Record<string, string>): string {
  for (const { kind, pattern } of SECRET_PATTERNS)
    text = text.replaceAll(pattern, (match, before: string, value: string) => {
      if (value.includes("<secret:") || before.endsWith("<secret:")) return match;
      const names = Object.keys(secrets).filter((name) => name.startsWith(`${kind}-`));
      const name = names.find((each) => secrets[each] === value) ?? `${kind}-${names.length + 1}`;
      secrets[name] = value;
      return `${before}<secret:${name}>`;
    });
  return text;
}

/** Matches the start of free-form text: script arguments, data that health checks send, and custom headers. */
const FREE_FORM_PATTERNS = [
  /\b(?:script|notify\w*|misc_path)\s+(?="[^"]*\s)/,
  /\btcp-check\s+send(?:-lf)?\s|\bhttpchk\s(?=.*\\n)|\bhttp-check\s+send\s(?=.*\b(?:hdr|body)\s)/,
  /(?:hdr\w*\(|request\s+(?:set|add)-header\s+|reqadd\s+)(?=x-)/i,
];

/** Matches file and URL paths, host names, interface names and HAProxy's expressions, which hold no secret. */
const ORDINARY_WORDS =
  /(?<=^|[\s"'<>=]|:\/\/[\w.:-]+)\/[\w./@-]*|\b(?:[\w-]+\.)+[a-z]{2,}\b|\b(?:eth|en[opsx]|bond|vlan)\w+|%\[[^\]]*\]/g;

/** Matches a name that announces a secret, unless HAProxy computes the value or only tests for its presence. */
const SECRET_HINT =
  /(?:auth|token|secret|pass(?:w|\b)|\blogin|(?<![a-z])(?:api)?key\b|verify|signature)(?![\w-]*\)?\s+(?:["']?%|-f |-m found))/i;

/** Matches at least 8 characters that mix letters and digits, or 16 that mix cases. */
const RANDOM_WORD = /\b(?=[a-z]*\d)(?=\d*[a-z])[a-z\d]{8,}\b/i;
const MIXED_CASE_WORD = /\b(?=[a-z]*[A-Z])(?=[A-Z]*[a-z])[A-Za-z]{16,}\b/;

/** Matches a webhook, whose path is its password, and a database check that is given a user and a password. */
const UNNAMED_SECRET =
  /https:\/\/(?!localhost|[\d.:]+\/)[^\s/]+\/(?!health|status|ping|ready)\w|\/[\w.-]*(?:clustercheck|mysql|maria|galera|postgres|mongo)[\w.-]* \w+ [^\s"-]/;

/** Lists the lines that may still have a secret after {@link extractSecrets}, for the operator to review. */
export function listPossibleSecrets(lines: readonly ConfigLine[]): ConfigLine[] {
  return lines.filter(({ text }) => {
    const start = FREE_FORM_PATTERNS.map((pattern) => pattern.exec(text)).find(Boolean);
    if (!start) return false;
    const freeForm = text
      .slice(start.index + start[0].length)
      .replace(/\s(?:#|! |if |unless ).*/, "")
      .replaceAll(/\\[rn ]/g, " ");
    const words = freeForm
      .replaceAll(/<secret:[^>]*>/g, " ")
      .replaceAll(ORDINARY_WORDS, (word) => (word.startsWith("%") ? "%" : " "));
    if (RANDOM_WORD.test(words) || MIXED_CASE_WORD.test(words)) return true;
    return !freeForm.includes("<secret:") && (SECRET_HINT.test(words) || UNNAMED_SECRET.test(freeForm));
  });
}
