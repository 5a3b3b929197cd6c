import { booleanSchema, docs, mapOf, section, text, wholeNumber } from "../../base/fields.ts";

export const MAX_DATACENTERS = 3;

export const datacentersSchema = mapOf(
  section("a map that describes the datacenter", "{ availabilityZone: ams-1 }", {
    availabilityZone: text("the name of an availability zone", "ams-1").optional().register(docs, {
      description: "The OpenStack availability zone",
      default: "the datacenter's name",
      limits: "different for each datacenter, unless `acceptSharedZone` is set",
      effect: "replace: Refused without `mayReplace`, unless Nova already reports the new zone",
    }),
    slot: wholeNumber("a datacenter slot", 1, MAX_DATACENTERS, 1).optional().register(docs, {
      description: "Determines the servers' addresses and the load balancer's VRRP priority",
      default: "the deployed slot; for a new datacenter, the lowest free slot, assigned in name order",
      limits: "unique",
      effect: "refused",
    }),
    witness: booleanSchema().optional().register(docs, {
      description: "Makes the datacenter a [witness](databases.md#two-datacenters-and-a-witness), which only votes",
      default: "`false`",
      limits: "at most one of three datacenters; not with existing hosts",
      effect: "refused: Remove the datacenter, and add it again",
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
      description: "Who accepted that losing one of two datacenters stops the database",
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
