import { z } from "zod";
import {
  booleanSchema,
  docs,
  fieldDescriptions,
  listOf,
  secret,
  section,
  text,
  wholeNumber,
} from "../../../base/fields.ts";

const routerId = (example: number) => wholeNumber("a virtual router ID", 1, 255, example).optional();

const extraVrrpLines = (instance: string) =>
  listOf(text("a line of keepalived.conf", "garp_master_delay 2"), "keepalived.conf lines")
    .optional()
    .register(docs, {
      description: `A list of lines to add to the ${instance} \`vrrp_instance\``,
      limits: "no setting that ha-cluster writes itself, and no `nopreempt` or `preempt_delay`",
      effect: "handover",
    });

export const vrrpSchema = section(
  "a map of VRRP settings",
  "{ advertInterval: 0.3 }",
  {
    advertInterval: z
      .number()
      .register(fieldDescriptions, { what: "a number of seconds", example: "0.3" })
      .optional()
      .register(docs, {
        description:
          "Seconds between VRRP advertisements, which determine the [failover time](fail-over.md#when-the-vips-move)",
        default: "`0.3`; `1` on existing hosts, with `version: 2` or with a `password`",
        limits: "0.1 to 10; whole seconds, or hundredths of a second below 1",
        effect: "handover",
      }),
    firstRouterId: wholeNumber("a virtual router ID", 1, 253, 51).default(51).register(docs, {
      description: "The first of three consecutive virtual router IDs",
      effect: "handover",
    }),
    routerIds: section("a map of virtual router IDs", "{ ipv4: 51, ipv6: 52, internal: 53 }", {
      ipv4: routerId(51).register(docs, {
        description: "The virtual router ID of the external IPv4 VRRP instance",
        default: "`firstRouterId`",
        effect: "handover",
      }),
      ipv6: routerId(52).register(docs, {
        description: "The virtual router ID of the external IPv6 VRRP instance",
        default: "`firstRouterId` + 1",
        limits: "differs from `ipv4`",
        effect: "handover",
      }),
      internal: routerId(53).register(docs, {
        description: "The virtual router ID of the internal VRRP instance",
        default: "`firstRouterId` + 2",
        limits: "differs from the two external router IDs, except on existing hosts",
        effect: "handover",
      }),
    }).prefault({}),
    version: wholeNumber("a VRRP version", 2, 3, 2).optional().register(docs, {
      description:
        "The VRRP version of the external IPv4 instance, and on existing hosts also of the internal instance. The other instances use version 3",
      default: "`2` if `advertInterval` is whole seconds, otherwise `3`",
      limits: "version 2 needs whole seconds",
      effect: "handover",
    }),
    authentication: booleanSchema().default(true).register(docs, {
      description: "Whether version 2 advertisements carry a password. Version 3 has none",
      effect: "handover",
    }),
    password: secret("the VRRP password (a secret)").optional().register(docs, {
      description: "The VRRP password; **secret**",
      default: "derived from `rootSecret`",
      limits: "at most 8 characters; version 2 only",
      effect: "handover",
    }),
    transport: text("the VRRP transport (`unicast` or `multicast`)", "unicast").default("unicast").register(docs, {
      description: "How IPv4 VRRP advertisements are sent. IPv6 always uses unicast",
      limits: "`unicast` or `multicast`",
      effect: "handover: Refused on existing hosts without IPv6",
    }),
    extraLines: section("a map of lines by VRRP instance", "{ ipv4: [garp_master_delay 2] }", {
      ipv4: extraVrrpLines("external IPv4"),
      ipv6: extraVrrpLines("external IPv6"),
      internal: extraVrrpLines("internal"),
    }).optional(),
  },
  { hidden: true },
).prefault({});
