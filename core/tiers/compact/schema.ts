import { bootVolumeSchema } from "../../base/bootVolume.ts";
import { docs, mapOf, patternStringSchema, perDatacenterSchema, section, text } from "../../base/fields.ts";

/** The schema of `machines.compact`, whose presence selects the layout. */
export const compactSchema = section("a map that describes the hosts", "{ flavor: m1.xlarge }", {
  addresses: mapOf(text("an IPv4 address", "203.0.113.21"), "a map of addresses by datacenter", "{ dc1: 203.0.113.21 }")
    .optional()
    .register(docs, {
      description:
        "The IPv4 address at which you and the other hosts reach the [host](compact.md) of datacenter `<name>`",
      default: "**required** for each datacenter with `dedicated`",
      effect: "reload: The other hosts switch to the new address, so give it to the host first",
    }),
  interface: patternStringSchema(/^[\w.-]{1,15}$/, "the name of a network interface", "eno2")
    .optional()
    .register(docs, {
      description: "The dedicated hosts' interface on the external network. It needs no address",
      default: "the interface on which a host reaches `external.ipv4.gateway`",
      effect: "nothing: Only new load balancers use the new interface",
    }),
  flavor: perDatacenterSchema(text("a flavor's name", "m1.xlarge")).optional().register(docs, {
    description: "The OpenStack flavor of the [hosts](compact.md), optionally per datacenter",
    default: "**required** with `openstack`",
    effect: "stop: Hosts are resized one at a time, after their servers have handed over",
  }),
  bootVolume: bootVolumeSchema,
}).optional();
