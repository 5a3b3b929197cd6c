import { booleanSchema, docs, listOf, mapOf, patternStringSchema, secret, section, text } from "../../base/fields.ts";
import { buildExistingHostSchemaFields } from "../../base/host.ts";

const existingLoadBalancerSchema = section(
  "a map that describes the host",
  '{ hostname: lb1, external: { ipv4: 203.0.113.11 }, internal: 198.51.100.11, user: ubuntu, hostKey: "ssh-ed25519 AAAA…" }',
  {
    hostname: text("the host's name", "lb1").register(docs, {
      description: "The host name of the load balancer in datacenter `<name>`",
      limits: "letters, digits, dots and hyphens",
      effect: "handover: The load balancer's host name is updated in keepalived.conf",
    }),
    external: section("a map with the host's own external addresses", "{ ipv4: 203.0.113.11 }", {
      ipv4: text("the host's own IPv4 address", "203.0.113.11").register(docs, {
        description: "The host's IPv4 address on the external network",
        limits: "inside `external.ipv4.cidr`",
        effect:
          "handover: The stack file must match the host's external IPv4 address. Stop keepalived and change the address on the host first",
      }),
      ipv6: text("the host's own IPv6 address", '"2001:db8:45:b::1"').optional().register(docs, {
        description: "The host's IPv6 address, in a /64 that no other host uses",
        default: "**required** with `external.ipv6`",
        limits: "inside `external.ipv6.prefix`",
        effect: "handover: Set the load balancer's own IPv6 address when you enable IPv6 for the cluster",
      }),
    }),
    ...buildExistingHostSchemaFields("handover", {
      release: {
        description:
          "The host's operating system, as `ID` and `VERSION_ID` from `/etc/os-release`. It determines which keepalived and HAProxy features are used",
        limits:
          "`ubuntu-16.04`, `-18.04`, `-20.04`, `-22.04`, `-24.04`, `debian-11`, `-12`, `-13`; must match the host",
        effect:
          "handover: The load balancer's configuration files are regenerated for the new operating system release",
      },
      internal: {
        description: "The host's address on the internal network",
        limits: "inside `internal.cidr`",
        effect:
          "handover: The stack file must match the host's internal address. Stop keepalived and change the address on the host first",
      },
      defaultAddress: "external.ipv4",
    }),
  },
);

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
          "Whether servers are created in OpenStack, are empty [hosts of your own](dedicated-hosts.md), or already serve",
        limits: "`openstack`, `dedicated` or `existing`",
        effect: "refused: Another source of servers requires a new stack",
      }),
    hostKeys: mapOf(
      patternStringSchema(/^SHA256:[A-Za-z0-9+/]{43}$/, "the fingerprint of an SSH host key", "SHA256:…"),
      "a map of fingerprints by server ID",
      "{ lb-dc1: SHA256:… }",
    )
      .optional()
      .register(docs, {
        description:
          "The fingerprint of the ED25519 or ECDSA host key with which the host of server `<name>`, such as `db-dc1`, was installed. `ha-cluster hosts trust` records it",
        default: "**required** for each server with `dedicated`",
        limits: "different for each host",
        effect:
          "replace: A new fingerprint means that the host was reinstalled. Only `ha-cluster replace` configures it again, after checking the other servers",
      }),
    privateKey: secret("the private SSH key (a secret)").optional().register(docs, {
      description: "The private SSH key for all hosts and jump hosts, in OpenSSH or PEM format; **secret**",
      default: "**required** with `existing`",
      limits: "no passphrase",
      effect: "nothing: ha-cluster logs in with the new SSH key, so authorize that key on the hosts first",
    }),
    configureIpv6: booleanSchema().default(true).register(docs, {
      description:
        "Whether ha-cluster configures the hosts' own IPv6 addresses, with a file in `/etc/network/interfaces.d`. Set `false` if the hosts already have them",
      limits: "`true` needs ifupdown, and `/etc/network/interfaces` must include that folder",
      effect: "handover: ha-cluster starts or stops managing the hosts' own IPv6 addresses",
    }),
    acceptLostRules: listOf(
      patternStringSchema(/^rules-[0-9a-f]{12}$/, "a digest printed by `ha-cluster preflight`", "rules-3fa9c1d2e4b5"),
      "digests printed by `ha-cluster preflight`",
    )
      .default([])
      .register(docs, {
        description:
          "Confirms that ha-cluster may [drop the listed HAProxy and keepalived rules](roll-out-ipv6.md#rules-that-a-takeover-drops) when it first replaces a host's configuration. `ha-cluster preflight` and the first `pulumi up` print the value",
        limits: "a list of digests, one for each distinct list of rules",
        effect:
          "nothing: The list of accepted rule losses is read only before ha-cluster first replaces a host's HAProxy and keepalived configuration",
      }),
    loadBalancers: mapOf(
      existingLoadBalancerSchema,
      "a map with one host per datacenter",
      "{ dc1: { hostname: lb1, … }, dc2: { … }, dc3: { … } }",
    ).optional(),
  },
  { hidden: true },
).prefault({});
