import { booleanSchema, docs, mapOf, section, text, wholeNumber } from "../../../base/fields.ts";

export const vipsSchema = mapOf(
  section("a map with the VIP's addresses", "{ ipv4: 203.0.113.100 }", {
    ipv4: text("an IPv4 address", "203.0.113.100").optional().register(docs, {
      description: "The VIP's IPv4 address",
      limits: "inside `external.vipRanges`; not used for anything else",
      effect: "handover",
    }),
    ipv6: text("an IPv6 address", '"2001:db8:45:67bb::1"').optional().register(docs, {
      description: "The IPv6 address. Add it to [roll out IPv6](roll-out-ipv6.md)",
      limits: "the same as for `ipv4`; needs `external.ipv6`",
      effect: "handover",
    }),
    slot: wholeNumber("a VIP slot", 1, 10, 2).optional().register(docs, {
      description: "A number that identifies the VIP's [floating IP and IPv6 address](clouds.md#routed-network)",
      default: "`1`",
      limits: "unique; only with `external.routed`, instead of `ipv4` and `ipv6`",
      effect: "handover: An unused slot's floating IP is released",
    }),
    primary: booleanSchema().optional().register(docs, {
      description: "Marks the VIP that VRRP advertisements carry, which doesn't affect clients",
      default: "`true` if there is only one VIP, otherwise `false`",
      limits: "`true` for exactly one VIP, which must have `ipv4`",
      effect: "handover",
    }),
    advertised: booleanSchema().optional().register(docs, {
      description: "Whether advertisements also carry this VIP, to match an existing keepalived.conf",
      default: "the value of `primary`",
      limits: "cannot be `false` for the primary VIP; `true` needs `ipv4`",
      effect: "handover",
    }),
  }),
  "a map of VIPs by name",
  "{ www: { ipv4: 203.0.113.100 } }",
);
