import type { Problem } from "../../../config/problems.ts";
import { hasKey, type PartialStackFile, sortedEntries } from "../../../config/schema/draft.ts";
import { reportMissingOrWrongType } from "../../../config/schema/issues.ts";
import { formatKeyPath } from "../../../config/schema/messages.ts";

const MAX_ACME_DOMAINS = 100;

/** Checks that each certificate has either its PEM text and private key, or `acme` settings. */
export function* checkCertificateSources(draft: PartialStackFile): Generator<Problem> {
  for (const [name, entry] of sortedEntries(draft.certificates)) {
    if (!entry) continue;
    const usesAcme = hasKey(entry, "acme");
    for (const key of ["certificate", "privateKey"] as const) {
      const path = ["certificates", name, key];
      if (!usesAcme && !hasKey(entry, key)) yield reportMissingOrWrongType(path, draft).problem;
      if (usesAcme && hasKey(entry, key))
        yield {
          path: formatKeyPath(path),
          cause: "cannot be combined with `acme`",
          hint: "remove it; the load balancers keep serving a deployed certificate until the CA has issued the new one",
        };
    }
    const count = entry.acme?.domains?.length;
    if (count !== undefined && (count === 0 || count > MAX_ACME_DOMAINS))
      yield {
        path: formatKeyPath(["certificates", name, "acme", "domains"]),
        cause: `has ${count} names`,
        hint: `list 1 to ${MAX_ACME_DOMAINS} DNS names, for example \`[www.example.com]\``,
      };
  }
}
