import { booleanSchema, docs, listOf, mapOf, patternStringSchema, secret, section, text } from "../../base/fields.ts";
import { existingLoadBalancerSchema } from "./existingHosts.ts";
import { compactSchema } from "../../tiers/compact/schema.ts";

/**
 * The schema of `machines`: where the servers come from, and how to recognize hosts that ha-cluster did not create.
 */
export const machinesSchema = section(
  "a map that selects OpenStack, dedicated hosts or existing hosts",
  "{ source: openstack }",
  {
    source: text("the source of the servers (`openstack`, `dedicated` or `existing`)", "existing")
      .default("openstack")
      .register(docs, {
        description:
          "Whether servers are created in OpenStack, are empty [hosts of your own](dedicated-hosts.md), or [already serve](existing-hosts.md)",
        limits: "`openstack`, `dedicated` or `existing`",
        effect: "refused",
      }),
    hostKeys: mapOf(
      patternStringSchema(/^SHA256:[A-Za-z0-9+/]{43}$/, "the fingerprint of an SSH host key", "SHA256:…"),
      "a map of fingerprints by server ID",
      "{ lb-dc1: SHA256:… }",
    )
      .optional()
      .register(docs, {
        description:
          "The fingerprint of the ED25519 or ECDSA key that a dedicated host was installed with, from `ha-cluster hosts trust`",
        default: "**required** for each server with `dedicated`",
        limits: "different for each host",
        effect: "replace: Only through `ha-cluster replace`",
      }),
    compact: compactSchema,
    privateKey: secret("the private SSH key (a secret)").optional().register(docs, {
      description: "The private SSH key for all hosts and jump hosts, in OpenSSH or PEM format; **secret**",
      default: "**required** with `existing`",
      limits: "no passphrase",
      effect: "nothing: Authorize it on the hosts first",
    }),
    configureIpv6: booleanSchema().default(true).register(docs, {
      description: "Whether ha-cluster configures the hosts' own IPv6 addresses, in `/etc/network/interfaces.d`",
      limits: "`true` needs ifupdown, and `/etc/network/interfaces` must include that folder",
      effect: "handover",
    }),
    acceptLostRules: listOf(
      patternStringSchema(/^rules-[0-9a-f]{12}$/, "a digest printed by `ha-cluster preflight`", "rules-3fa9c1d2e4b5"),
      "digests printed by `ha-cluster preflight`",
    )
      .default([])
      .register(docs, {
        description:
          "Lets a [takeover](existing-hosts.md#take-over-existing-load-balancers) drop your rules. `ha-cluster preflight` prints the value",
        limits: "a list of digests, one for each distinct list of rules",
        effect: "nothing",
      }),
    loadBalancers: mapOf(
      existingLoadBalancerSchema,
      "a map with one host per datacenter",
      "{ dc1: { hostname: lb1, … }, dc2: { … }, dc3: { … } }",
    ).optional(),
  },
  { hidden: true },
).prefault({});
