import { z } from "zod";
import { fields, textMatching, secret, text, yesNo } from "../../base/fields";
import { EXISTING_HOST_KEYS } from "../../base/host";

const existingLoadBalancerSchema = z
  .strictObject({
    hostname: text("the host's name", "lb1"),
    external: z
      .strictObject({
        ipv4: text("the host's own IPv4 address", "203.0.113.11"),
        ipv6: text("the host's own IPv6 address", '"2001:db8:45:b::1"').optional(),
      })
      .register(fields, { what: "a map with the host's own external addresses", example: "{ ipv4: 203.0.113.11 }" }),
    ...EXISTING_HOST_KEYS,
  })
  .register(fields, {
    what: "a map that describes the host",
    example:
      '{ hostname: lb1, external: { ipv4: 203.0.113.11 }, internal: 198.51.100.11, user: ubuntu, hostKey: "ssh-ed25519 AAAA…" }',
  });

/**
 * The schema of `machines`: whether servers are created in OpenStack or already exist, and the existing load balancers.
 */
export const machinesSchema = z
  .strictObject({
    source: text("the source of the servers (`openstack` or `existing`)", "existing").default("openstack"),
    privateKey: secret("the private SSH key (a secret)", "{ secure: … }").optional(),
    configureIpv6: yesNo().default(true),
    acceptLostRules: z
      .array(textMatching(/^rules-[0-9a-f]{12}$/, "a digest printed by `ha-cluster preflight`", "rules-3fa9c1d2e4b5"))
      .register(fields, {
        what: "a list of digests printed by `ha-cluster preflight`",
        example: "[rules-3fa9c1d2e4b5]",
      })
      .default([]),
    loadBalancers: z
      .record(z.string(), existingLoadBalancerSchema)
      .register(fields, {
        what: "a map with one host per datacenter",
        example: "{ dc1: { hostname: lb1, … }, dc2: { … }, dc3: { … } }",
      })
      .optional(),
  })
  .register(fields, {
    what: "a map that selects OpenStack or existing hosts",
    example: "{ source: openstack }",
    hidden: true,
  })
  .prefault({});
