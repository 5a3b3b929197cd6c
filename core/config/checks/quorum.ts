import { z } from "zod";
import type { Problem } from "../problems.ts";
import { hasKey, sortedKeys, sortedEntries, type PartialStackFile } from "../schema/draft.ts";
import { quote } from "../schema/messages.ts";

export function* checkDatacenters(draft: PartialStackFile): Generator<Problem> {
  yield* checkDatacenterCount(draft);
  yield* checkWitnesses(draft);
  if (draft.acceptSharedZone === false) yield* checkDistinctZones(draft);
  yield* checkQuorumRiskDate(draft.quorumRisk);
}

/**
 * Returns the names of the datacenters with a load balancer, a database and application servers: all except a witness.
 */
export function servingDatacenterNames(datacenters: PartialStackFile["datacenters"]): string[] {
  return sortedKeys(datacenters).filter((name) => datacenters![name]?.witness !== true);
}

function* checkWitnesses({ datacenters }: PartialStackFile): Generator<Problem> {
  const serving = servingDatacenterNames(datacenters);
  const witness = sortedKeys(datacenters).findLast((name) => !serving.includes(name));
  if (witness === undefined || serving.length >= 2) return;
  yield {
    path: `datacenters.${witness}.witness`,
    cause: `leaves ${serving.length === 0 ? "no datacenter" : `only \`${serving[0]!}\``} to serve clients and store the database`,
    hint: "remove it; a witness can only be added to two full datacenters",
  };
}

function* checkDatacenterCount(draft: PartialStackFile): Generator<Problem> {
  if (!draft.datacenters) return;
  const count = sortedKeys(draft.datacenters).length;
  const isRiskAccepted = hasKey(draft, "quorumRisk");
  if (count === 2 && !isRiskAccepted) {
    yield {
      path: "datacenters",
      cause:
        "has only two entries. If one datacenter or the link between them fails, the database loses quorum and rejects writes " +
        "until an operator decides which side continues",
      hint: 'add a third datacenter (`{ witness: true }` is enough), or record that the customer accepts the risk: `ha-cluster:quorumRisk: { acceptedBy: "name and company", on: YYYY-MM-DD }`',
    };
  } else if (count < 2) {
    yield {
      path: "datacenters",
      cause: count === 0 ? "is empty" : "has only one entry, so the cluster would not survive a datacenter failure",
      hint: "list three datacenters, for example `{ dc1: {}, dc2: {}, dc3: {} }`",
    };
  } else if (count > 3) {
    yield {
      path: "datacenters",
      cause: `has ${count} entries, but a cluster supports at most three datacenters`,
      hint: "keep three datacenters, and move the others to a separate stack",
    };
  }
  if (count === 3 && isRiskAccepted) {
    yield {
      path: "quorumRisk",
      cause: `is not needed: three datacenters keep quorum when one fails${servingDatacenterNames(draft.datacenters).length < 3 ? ", even if one of them is a witness" : ""}`,
      hint: "remove `quorumRisk`, which applies only to clusters with two datacenters",
    };
  }
}

/** Checks that each datacenter has its own availability zone, because two datacenters in one zone fail together. */
function* checkDistinctZones(draft: PartialStackFile): Generator<Problem> {
  const owners = new Map<string, string>();
  for (const [name, datacenter] of sortedEntries(draft.datacenters)) {
    if (!datacenter || (hasKey(datacenter, "availabilityZone") && datacenter.availabilityZone === undefined)) continue;
    const zone = datacenter.availabilityZone ?? name;
    const owner = owners.get(zone);
    if (owner !== undefined) {
      yield {
        path: `datacenters.${name}.availabilityZone`,
        cause: `${quote(zone)} is already the zone of \`${owner}\`, so both datacenters would fail together`,
        hint: "give each datacenter a different availability zone, or accept the risk with `ha-cluster:acceptSharedZone: true`",
      };
    }
    owners.set(zone, owner ?? name);
  }
}

function* checkQuorumRiskDate(risk: PartialStackFile["quorumRisk"]): Generator<Problem> {
  if (risk?.on !== undefined && normalizeDate(risk.on) === undefined) {
    yield {
      path: "quorumRisk.on",
      cause: `${quote(risk.on)} is not a valid date`,
      hint: "use the format YYYY-MM-DD, for example 2026-11-22",
    };
  }
}

/**
 * Returns the date as `2026-11-22`, or `undefined` if it is invalid. Pulumi parses an unquoted YAML date as a timestamp
 * and passes it on as `2026-11-22 00:00:00 +0000 UTC` (seen with 3.259.0). It also writes that form back to the file.
 */
export function normalizeDate(text: string): string | undefined {
  const date = /^(\d{4}-\d{2}-\d{2})( 00:00:00 \+0000 UTC)?$/.exec(text)?.[1];
  return z.iso.date().safeParse(date).data;
}
