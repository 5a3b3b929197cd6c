/** The operation that holds a cluster's lock. No field contains a space. */
export interface LockHolder {
  id: string;
  /** In RFC 3339 format. */
  since: string;
  who: string;
  /** `up`, or a subcommand of ha-cluster. */
  command: string;
}

/** Parses the last four words of a line that operation-lock.pl wrote. */
export function parseLockHolder(line = ""): LockHolder | undefined {
  const [id, since, who, command] = line.trim().split(" ").slice(-4);
  return id && since && who && command ? { id, since, who, command } : undefined;
}

export function describeLockHolder({ since, who, command }: Omit<LockHolder, "id">): string {
  const program = command === "up" ? "pulumi" : "ha-cluster";
  return `the \`${program} ${command}\` that ${who} started at ${since.replace("T", " ").replace("Z", " UTC")}`;
}
