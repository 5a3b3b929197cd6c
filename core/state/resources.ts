import { ROLE_BY_COMPONENT_TYPE, type Role } from "../plan/servers.ts";

/** One resource of a stack's state, as `pulumi stack export` prints it. */
export interface StateResource {
  urn: string;
  type: string;
  id?: string;
  parent?: string;
  provider?: string;
  dependencies?: string[];
  propertyDependencies?: Record<string, string[]>;
  inputs?: Record<string, unknown>;
  outputs?: Record<string, unknown>;
  /** The resource has been replaced and is waiting to be deleted. */
  delete?: boolean;
  /** The resource has been deleted and is waiting to be recreated. */
  pendingReplacement?: boolean;
  protect?: boolean;
  /** `pulumi state taint` has marked the resource for replacement. */
  taint?: boolean;
  /** Pulumi drops the resource from the state instead of deleting it. */
  retainOnDelete?: boolean;
  /** Errors from the last create or update. The state records the new inputs even though the operation failed. */
  initErrors?: string[];
  /** When the resource was created or last changed, in RFC 3339 format. */
  modified?: string;
}

/** An operation that was in progress when Pulumi was killed. */
export interface PendingOperation {
  type: string;
  resource: StateResource;
}

/** The `deployment` of an export. Its other fields must be passed to `pulumi stack import` unchanged. */
export interface ExportedDeployment {
  resources?: StateResource[];
  pending_operations?: PendingOperation[];
  [other: string]: unknown;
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
export function getResourceMachineId({ urn, type, parent }: Pick<StateResource, "urn" | "type" | "parent">): string {
  if (type === INSTANCE_TYPE || parent === undefined || getServerRoleFromUrn(parent) === undefined) {
    return getUrnName(urn).replace(/-(copy|scripts|secrets|config|adoption|volume|data|internal|external)$/, "");
  }
  return getUrnName(parent);
}

export const INSTANCE_TYPE = "openstack:compute/instance:Instance";
export const VOLUME_TYPE = "openstack:blockstorage/volume:Volume";
export const PORT_TYPE = "openstack:networking/port:Port";
export const FLOATING_IP_TYPE = "openstack:networking/floatingIp:FloatingIp";
export const HA_CLUSTER_TYPE = "ha-cluster:index:HaCluster";
export const DEDICATED_CLUSTER_TYPE = "ha-cluster:dedicated:Hosts";
export const DEDICATED_HOST_TYPE = "ha-cluster:dedicated:Machine";
export const GUEST_TYPE = "ha-cluster:compact:Guest";
export const FRONT_NETWORK_TYPE = "ha-cluster:openstack:FrontNetwork";
export const CLUSTER_TYPE = "ha-cluster:index:Cluster";
export const PROTECTION_TYPE = "ha-cluster:index:Protection";
export const REMOTE_COMMAND_TYPE = "command:remote:Command";
export const COPY_TO_REMOTE_TYPE = "command:remote:CopyToRemote";

/**
 * The key and value that mark a secret in the Pulumi state (sdk/go/common/resource). In a decrypted export, the marked
 * object also has the secret's JSON in `plaintext`.
 */
const PULUMI_SIGNATURE_KEY = "4dabf18193072939515e22adb298388d";
const PULUMI_SECRET_SIGNATURE = "1b47061264138c4ac30d75fd1eb44270";

/** Replaces every secret in a value, at any depth, with its plaintext, or with undefined if it is encrypted. */
export function unwrapSecrets(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(unwrapSecrets);
  if (typeof value !== "object" || value === null) return value;
  const { plaintext } = value as { plaintext?: unknown };
  if (PULUMI_SIGNATURE_KEY in value)
    return typeof plaintext === "string" ? unwrapSecrets(JSON.parse(plaintext)) : undefined;
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, unwrapSecrets(each)]));
}

/** Wraps a value as a secret, which `pulumi stack import` encrypts. The inverse of {@link unwrapSecrets}. */
export function wrapSecret(value: unknown): unknown {
  return { [PULUMI_SIGNATURE_KEY]: PULUMI_SECRET_SIGNATURE, plaintext: JSON.stringify(value) };
}

/**
 * The name of the port that reserves a VIP. It is based on the address, so renaming a VIP changes nothing in Neutron.
 * Colons are replaced because they separate the parts of a URN.
 */
export function vipPortName(address: string): string {
  return `vip-${address.replaceAll(":", "-")}`;
}

/** The resource name contains the private address, because a disassociated floating IP has no `fixedIp`. */
export function floatingIpName(privateAddress: string): string {
  return `floating-ip-${privateAddress}`;
}
