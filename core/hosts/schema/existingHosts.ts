import { docs, portSchema, section, text, type StackKeyDocs } from "../../base/fields.ts";

const sshUserSchema = () => text("the name of a user with sudo", "ubuntu");
const sshHostKeySchema = () => text("the public host key, one line", '"ssh-ed25519 AAAA…"');

const jumpHostSchema = section(
  "a map that describes the jump host",
  '{ host: 203.0.113.9, user: ops, hostKey: "ssh-ed25519 AAAA…" }',
  {
    host: text("the jump host's address or name", "203.0.113.9").register(docs, {
      description: "The address or name of an SSH jump host",
      default: "none",
      effect: "nothing",
    }),
    user: sshUserSchema().register(docs, {
      description: "The SSH user on the jump host",
      default: "**required** with `jump`",
      effect: "nothing",
    }),
    port: portSchema(22)
      .default(22)
      .register(docs, { description: "The SSH port of the jump host", effect: "nothing" }),
    hostKey: sshHostKeySchema().register(docs, {
      description: "The public key of the jump host",
      default: "**required** with `jump`",
      effect: "nothing",
    }),
  },
);

/** The parts of the documentation that differ between load balancers and application servers. */
interface RoleDocs extends Record<"release" | "internal", StackKeyDocs> {
  /** The key whose value is the default of `address`. */
  defaultAddress: string;
}

/** @param newHostEffect what it does to the cluster when a host is replaced by another */
function buildExistingHostSchemaFields(newHostEffect: "handover" | "restart", roleDocs: RoleDocs) {
  return {
    release: text("the name of an operating system's release", "debian-12")
      .default("debian-12")
      .register(docs, roleDocs.release),
    internal: text("the host's own address on the internal network", "198.51.100.11").register(docs, roleDocs.internal),
    address: text("the address that SSH reaches the host at", "198.51.100.11")
      .optional()
      .register(docs, {
        description: "The address that SSH connects to, from your machine or from the jump host",
        default: `the host's \`${roleDocs.defaultAddress}\``,
        effect: "nothing",
      }),
    user: sshUserSchema().register(docs, {
      description: "The SSH user",
      limits: "root, or a user with passwordless `sudo`",
      effect: "nothing",
    }),
    port: portSchema(22).default(22).register(docs, { description: "The SSH port", effect: "nothing" }),
    hostKey: sshHostKeySchema().register(docs, {
      description: "The host's public key, which is verified at every login",
      limits: "one line, as in `ssh_host_ed25519_key.pub`",
      effect: `${newHostEffect}: It counts as a new host`,
    }),
    jump: jumpHostSchema.optional(),
  };
}

export const existingLoadBalancerSchema = section(
  "a map that describes the host",
  '{ hostname: lb1, external: { ipv4: 203.0.113.11 }, internal: 198.51.100.11, user: ubuntu, hostKey: "ssh-ed25519 AAAA…" }',
  {
    hostname: text("the host's name", "lb1").register(docs, {
      description: "The host name of the load balancer in datacenter `<name>`",
      limits: "letters, digits, dots and hyphens",
      effect: "handover",
    }),
    external: section("a map with the host's own external addresses", "{ ipv4: 203.0.113.11 }", {
      ipv4: text("the host's own IPv4 address", "203.0.113.11").register(docs, {
        description: "The host's IPv4 address on the external network",
        limits: "inside `external.ipv4.cidr`",
        effect: "handover: First stop keepalived, and change it on the host",
      }),
      ipv6: text("the host's own IPv6 address", '"2001:db8:45:b::1"').optional().register(docs, {
        description: "The host's IPv6 address, in a /64 that no other host uses",
        default: "**required** with `external.ipv6`",
        limits: "inside `external.ipv6.prefix`",
        effect: "handover",
      }),
    }),
    ...buildExistingHostSchemaFields("handover", {
      release: {
        description: "The host's operating system, which determines the keepalived and HAProxy features used",
        limits:
          "`ubuntu-16.04`, `-18.04`, `-20.04`, `-22.04`, `-24.04`, `debian-11`, `-12`, `-13`; must match the host",
        effect: "handover",
      },
      internal: {
        description: "The host's address on the internal network",
        limits: "inside `internal.cidr`",
        effect: "handover: As for `external.ipv4`",
      },
      defaultAddress: "external.ipv4",
    }),
  },
);

export const applicationHostSchema = section(
  "a map that describes the host",
  '{ datacenter: dc1, internal: 198.51.100.31, user: ops, hostKey: "ssh-ed25519 AAAA…" }',
  {
    datacenter: text("the name of a datacenter", "dc1").register(docs, {
      description: "The datacenter of the application host with this name",
      limits: "defined in `datacenters`",
      effect: "restart",
    }),
    ...buildExistingHostSchemaFields("restart", {
      release: {
        description: "The host's operating system",
        limits: "`debian-12` or `debian-13`; must match the host",
        effect: "nothing",
      },
      internal: {
        description: "The address at which the load balancers and the group's other hosts reach this host",
        limits: "IPv4; unique",
        effect: "refused: Remove the host, and add it again",
      },
      defaultAddress: "internal",
    }),
  },
);
