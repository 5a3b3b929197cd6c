import type { Stack } from "./stack";
import { ROLE_BY_COMPONENT_TYPE, type Role } from "../../core/plan/servers";

/** A resource in the output of `pulumi stack export --show-secrets`. */
export interface DecryptedStateResource {
  urn: string;
  type: string;
  id?: string;
  parent?: string;
  inputs?: Record<string, unknown>;
  outputs?: Record<string, unknown>;
  delete?: boolean;
  /** When the resource was created or last changed, in RFC 3339 format. */
  modified?: string;
}

/** Returns the output of `pulumi stack export`. Secrets stay encrypted without `--show-secrets`. */
export function exportStackState(stack: Stack, ...options: "--show-secrets"[]): Promise<string> {
  return stack.runOrThrow(["stack", "export", ...options, "--stack", stack.options.name]);
}

export async function readDecryptedResources(stack: Stack): Promise<DecryptedStateResource[]> {
  return parseStateResources(await exportStackState(stack, "--show-secrets"));
}

export function parseStateResources(text: string): DecryptedStateResource[] {
  return (JSON.parse(text) as { deployment?: { resources?: DecryptedStateResource[] } }).deployment?.resources ?? [];
}

export function getUrnType(urn: string): string {
  return urn.split("::")[2]?.split("$").at(-1) ?? "";
}

export function getUrnName(urn: string): string {
  return urn.split("::").at(-1) ?? urn;
}

/** Returns the role of the server that a resource belongs to, if any, from the parent types in its URN. */
export function getServerRoleFromUrn(urn: string): Role | undefined {
  const types = urn.split("::")[2]?.split("$") ?? [];
  return types.map((type) => ROLE_BY_COMPONENT_TYPE[type]).find((role) => role !== undefined);
}

/** Returns the ID of the server that a resource belongs to, from the name of its parent component or its own name. */
export function getResourceMachineId({
  urn,
  type,
  parent,
}: Pick<DecryptedStateResource, "urn" | "type" | "parent">): string {
  if (type === INSTANCE_TYPE || parent === undefined || getServerRoleFromUrn(parent) === undefined) {
    return getUrnName(urn).replace(/-(copy|scripts|secrets|config|adoption|volume|internal|external)$/, "");
  }
  return getUrnName(parent);
}

export const INSTANCE_TYPE = "openstack:compute/instance:Instance";
export const VOLUME_TYPE = "openstack:blockstorage/volume:Volume";
export const PORT_TYPE = "openstack:networking/port:Port";
export const REMOTE_COMMAND_TYPE = "command:remote:Command";
export const COPY_TO_REMOTE_TYPE = "command:remote:CopyToRemote";

/**
 * The key and value that mark a secret in the Pulumi state (sdk/go/common/resource). In a decrypted export, the marked
 * object also has the secret's JSON in `plaintext`.
 */
const PULUMI_SIGNATURE_KEY = "4dabf18193072939515e22adb298388d";
const PULUMI_SECRET_SIGNATURE = "1b47061264138c4ac30d75fd1eb44270";

/** Replaces every secret wrapper in a value, at any depth, with its plaintext. */
export function unwrapSecrets(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(unwrapSecrets);
  if (typeof value !== "object" || value === null) return value;
  const { plaintext } = value as { plaintext?: unknown };
  if (PULUMI_SIGNATURE_KEY in value && typeof plaintext === "string") return unwrapSecrets(JSON.parse(plaintext));
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, unwrapSecrets(each)]));
}

/** Wraps a value as a secret, which `pulumi stack import` encrypts. The inverse of {@link unwrapSecrets}. */
export function wrapSecret(value: unknown): unknown {
  return { [PULUMI_SIGNATURE_KEY]: PULUMI_SECRET_SIGNATURE, plaintext: JSON.stringify(value) };
}
