/** The URN patterns on Pulumi's command line. */
export interface PulumiTargets {
  /** `--replace` and `--target-replace` */
  replaced: string[];
  /** `--target` */
  included: string[];
  /** `--exclude` */
  excluded: string[];
  /** Whether `--target-dependents` or `--exclude-dependents` extends the patterns. */
  withDependents: boolean;
}

/** Returns a test for URNs. In a pattern, `*` matches anything but a colon, and `**` anything. */
export function compileUrnPatterns(patterns: readonly string[]): (urn: string) => boolean {
  const translate = (part: string): string => (part === "**" ? ".*" : part === "*" ? "[^:]*" : `\\${part}`);
  const expressions = patterns.map((pattern) => new RegExp(`^${pattern.replace(/\*\*|\W/g, translate)}$`));
  return (urn) => expressions.some((expression) => expression.test(urn));
}
