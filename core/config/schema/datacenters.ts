import { booleanSchema, docs, mapOf, section, text, wholeNumber } from "../../base/fields.ts";

export const MAX_DATACENTERS = 3;

export const datacentersSchema = mapOf(
  section("a map that describes the datacenter", "{ availabilityZone: ams-1 }", {
    availabilityZone: text("the name of an availability zone", "ams-1").optional().register(docs, {
      description: "The OpenStack availability zone",
      default: "the datacenter's name",
      limits: "different for each datacenter, unless `acceptSharedZone` is set",
      effect:
        "replace: Nothing changes if Nova reports that the servers are already in the new availability zone, as after a provider renames its zones. Servers listed in `mayReplace` move if the new zone has no other server of their role by then, or has spare capacity. Otherwise the change is refused",
    }),
    slot: wholeNumber("a datacenter slot", 1, MAX_DATACENTERS, 1).optional().register(docs, {
      description:
        "A number that determines the addresses and /64s of the datacenter's servers, and the VRRP priority of its load balancer",
      default: "the deployed slot; for a new datacenter, the lowest free slot, assigned in name order",
      limits: "unique; cannot be changed after creation",
      effect:
        "refused: A datacenter's slot number determines its servers' IP addresses, and cannot be changed once the datacenter has servers",
    }),
    witness: booleanSchema().optional().register(docs, {
      description:
        "Makes the datacenter a [witness](witness.md), which only votes for quorum. It has no load balancer, database or application servers",
      default: "`false`",
      limits: "at most one of three datacenters; not with existing hosts",
      effect:
        "refused: To convert a deployed datacenter to or from a quorum witness, remove it in one `pulumi up` and add it again in the next. See [Witness](witness.md)",
    }),
  }),
  "a map of three datacenters by name",
  "{ dc1: {}, dc2: {}, dc3: {} }",
);

export const quorumRiskSchema = section(
  "a record of who accepted the two-datacenter quorum risk, and when",
  '{ acceptedBy: "J. Doe, Acme BV", on: 2026-11-22 }',
  {
    acceptedBy: text("the person who accepted the risk for the customer", '"J. Doe, Acme BV"').register(docs, {
      description: "The person who accepted, for the customer, that losing one of two datacenters stops the database",
      default: "**required** with two datacenters",
      limits: "only with two datacenters",
      effect: "nothing",
    }),
    on: text("the date of the acceptance", "2026-11-22").register(docs, {
      description: "The date on which the risk was accepted",
      default: "**required** with two datacenters",
      limits: "YYYY-MM-DD; not in the future",
      effect: "nothing",
    }),
  },
);
