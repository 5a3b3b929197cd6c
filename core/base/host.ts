import { z } from "zod";
import { fields, port, text } from "./fields";

/** The SSH login keys, shared by a host and its jump host. */
const SSH_LOGIN_KEYS = {
  user: text("the name of a user with sudo", "ubuntu"),
  port: port(22).default(22),
  hostKey: text("the public host key, one line", '"ssh-ed25519 AAAA…"'),
};

const jump = z
  .strictObject({ host: text("the jump host's address or name", "203.0.113.9"), ...SSH_LOGIN_KEYS })
  .register(fields, {
    what: "a map that describes the jump host",
    example: '{ host: 203.0.113.9, user: ops, hostKey: "ssh-ed25519 AAAA…" }',
  });

/** The keys of every existing host, regardless of its role. */
export const EXISTING_HOST_KEYS = {
  release: text("the name of an operating system's release", "debian-12").default("debian-12"),
  internal: text("the host's own address on the internal network", "198.51.100.11"),
  address: text("the address that SSH reaches the host at", "198.51.100.11").optional(),
  ...SSH_LOGIN_KEYS,
  jump: jump.optional(),
};
