import { docs, portSchema, section, text, type StackKeyDocs } from "./fields.ts";

const JUMP_HOST_EFFECT = "nothing: Only ha-cluster's SSH connection through the jump host changes";
const LOGIN_EFFECT = "nothing: Only ha-cluster's SSH connection to the host changes";

const sshUserSchema = () => text("the name of a user with sudo", "ubuntu");
const sshHostKeySchema = () => text("the public host key, one line", '"ssh-ed25519 AAAA…"');

const jumpHostSchema = section(
  "a map that describes the jump host",
  '{ host: 203.0.113.9, user: ops, hostKey: "ssh-ed25519 AAAA…" }',
  {
    host: text("the jump host's address or name", "203.0.113.9").register(docs, {
      description: "The address or name of an SSH jump host",
      default: "none",
      effect: JUMP_HOST_EFFECT,
    }),
    user: sshUserSchema().register(docs, {
      description: "The SSH user on the jump host",
      default: "**required** with `jump`",
      effect: JUMP_HOST_EFFECT,
    }),
    port: portSchema(22)
      .default(22)
      .register(docs, { description: "The SSH port of the jump host", effect: JUMP_HOST_EFFECT }),
    hostKey: sshHostKeySchema().register(docs, {
      description: "The public key of the jump host",
      default: "**required** with `jump`",
      effect: JUMP_HOST_EFFECT,
    }),
  },
);

/** The parts of the documentation that differ between load balancers and application servers. */
interface RoleDocs extends Record<"release" | "internal", StackKeyDocs> {
  /** The key whose value is the default of `address`. */
  defaultAddress: string;
}

/** @param newHostEffect what it does to the cluster when a host is replaced by another */
export function buildExistingHostSchemaFields(newHostEffect: "handover" | "restart", roleDocs: RoleDocs) {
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
        effect: LOGIN_EFFECT,
      }),
    user: sshUserSchema().register(docs, {
      description: "The SSH user",
      limits: "root, or a user with passwordless `sudo`",
      effect: LOGIN_EFFECT,
    }),
    port: portSchema(22).default(22).register(docs, { description: "The SSH port", effect: LOGIN_EFFECT }),
    hostKey: sshHostKeySchema().register(docs, {
      description: "The host's public key, which is verified at every login",
      limits: "one line, as in `ssh_host_ed25519_key.pub`",
      effect: `${newHostEffect}: A host with a new SSH host key is treated as a new host, which ha-cluster starts to manage`,
    }),
    jump: jumpHostSchema.optional(),
  };
}
