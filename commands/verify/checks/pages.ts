import type { Finding } from "../finding.ts";
import type { InspectedServer } from "./vrrp.ts";

/**
 * Reports the pages that fail on an application server. A 4xx status is normal for an API or a private site, and other
 * checks report an application that refuses connections.
 */
export function checkPages({ machine, facts }: InspectedServer): Finding[] {
  return [...(facts.pages ?? [])]
    .filter(([, result]) => !/^([234]\d\d|refused)$/.test(result))
    .map(([url, result]) => ({
      check: "pages",
      where: machine.name,
      what: url,
      severity: "drift",
      expected: "a status below 500",
      found: result,
      hint: `ha-cluster logs --server ${machine.id}. To roll back, run: ha-cluster release --to previous`,
    }));
}
