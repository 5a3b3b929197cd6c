import { z } from "zod";
import { docs, fieldDescriptions, type StackKeyDocs, portSchema, text } from "./fields.ts";

const sshUserSchema = () => text("the name of a user with sudo", "ubuntu");
const sshHostKeySchema = () => text("the public host key, one line", '"ssh-ed25519 AAAA…"');

const jumpHostSchema = z
  .strictObject({
    host: text("the jump host's address or name", "203.0.113.9").register(docs, {
      description: "The address or name of an SSH jump host",
      default: "none",
    }),
    user: sshUserSchema().register(docs, {
      description: "The SSH user on the jump host",
      default: "**required** with `jump`",
    }),
    port: portSchema(22).default(22).register(docs, { description: "The SSH port of the jump host" }),
    hostKey: sshHostKeySchema().register(docs, {
      description: "The public key of the jump host",
      default: "**required** with `jump`",
    }),
  })
  .register(fieldDescriptions, {
    what: "a map that describes the jump host",
    example: '{ host: 203.0.113.9, user: ops, hostKey: "ssh-ed25519 AAAA…" }',
  });

/**
 * Builds the schema fields of an existing host. `roleDocs` has the documentation that differs between load balancers
 * and application servers.
 */
export function buildExistingHostSchemaFields(roleDocs: Record<"release" | "internal" | "address", StackKeyDocs>) {
  return {
    release: text("the name of an operating system's release", "debian-12")
      .default("debian-12")
      .register(docs, roleDocs.release),
    internal: text("the host's own address on the internal network", "198.51.100.11").register(docs, roleDocs.internal),
    address: text("the address that SSH reaches the host at", "198.51.100.11")
      .optional()
      .register(docs, roleDocs.address),
    user: sshUserSchema().register(docs, {
      description: "The SSH user",
      limits: "root, or a user with passwordless `sudo`",
    }),
    port: portSchema(22).default(22).register(docs, { description: "The SSH port" }),
    hostKey: sshHostKeySchema().register(docs, {
      description: "The host's public key, which is verified at every login",
      limits: "one line, as in `ssh_host_ed25519_key.pub`",
    }),
    jump: jumpHostSchema.optional(),
  };
}
