import type { BootVolume } from "../base/bootVolume.ts";
import {
  ADOPTED_METADATA_KEY,
  BOOT_VOLUME_METADATA_KEYS,
  HOST_KEY_METADATA_KEY,
  INCOMPLETE_RECOVERY_MARKER,
} from "../plan/serverMetadata.ts";
import { parseStep } from "./parseStep.ts";
import { ServerConfig } from "./ServerFiles.ts";
import { findMachineId, listPortNames } from "./parseInventory.ts";
import { type DeployedServer, ONE_TIME_SERVER_STEPS } from "./deployed.ts";
import { StateIndex, readText } from "./StateIndex.ts";
import { type StateResource, INSTANCE_TYPE, PORT_TYPE, REMOTE_COMMAND_TYPE } from "./resources.ts";
import type { DeployedMachine } from "./inventory.ts";
import { includesPushEvent, REMOVAL_REASON } from "./pushTriggers.ts";
import { omitUndefined } from "../base/collections.ts";
import { type DedicatedHostRecord, parseDedicatedHost } from "../hosts/state/parseDedicatedHosts.ts";
import { type Role } from "../plan/servers.ts";
import { formatGuestSize } from "../tiers/compact/plan/hosts.ts";
import { parseGuest } from "../tiers/compact/state/parseGuest.ts";

type Metadata = Partial<Record<string, string>>;

/** What a server's commands record, whatever its source. */
type PushFacts = Pick<
  DeployedServer,
  "id" | "role" | "hostname" | "pushed" | "supportsDecommission" | "labels" | "isDecommissioned"
>;

/** Parses the Nova instance, dedicated host or guest of a machine, if it has one. */
export function parseServer(
  state: StateIndex,
  machine: DeployedMachine,
  config: ServerConfig | undefined,
): DeployedServer | undefined {
  const { id, role, name } = machine;
  const command = (step: string): StateResource | undefined => state.ofType(REMOTE_COMMAND_TYPE)[`${id}-${step}`];
  const instance = state.ofType(INSTANCE_TYPE)[id];
  const host = parseDedicatedHost(state, id);
  const found = instance
    ? parseInstance(state, instance, machine, config)
    : host
      ? parseHost(host, role, config, command("adoption"))
      : parseGuestServer(state, machine, config, command("guest"));
  if (!found) return undefined;
  const scripts = parseStep(command("scripts"));
  const hasLoggedIn = scripts.machine === found.machine;
  const labels = omitUndefined(
    Object.fromEntries(ONE_TIME_SERVER_STEPS.map((step) => [step, parseStep(command(step)).label])),
  );
  const { farewell = "" } = labels;
  return omitUndefined({
    id,
    role,
    hostname: name,
    ...found,
    pushed: command("config") !== undefined,
    isHostKeyUnconfirmed: (found.firstHostKey !== undefined && !hasLoggedIn) || undefined,
    supportsDecommission: scripts.scriptVersion !== undefined,
    user: hasLoggedIn ? scripts.login : found.user,
    labels,
    isDecommissioned:
      farewell.startsWith(REMOVAL_REASON) && !includesPushEvent(parseStep(command("config")).trigger, farewell),
  });
}

function parseInstance(
  state: StateIndex,
  instance: StateResource,
  { id, role, ports }: DeployedMachine,
  config: ServerConfig | undefined,
): Omit<DeployedServer, keyof PushFacts> {
  const metadata = (instance.outputs?.["allMetadata"] ?? {}) as Metadata;
  const portNames = listPortNames(role);
  const errors = instance.initErrors?.filter((error) => error !== INCOMPLETE_RECOVERY_MARKER);
  return {
    machine: instance.id ?? "",
    zone: readText(instance, "availabilityZone") ?? "",
    flavor: readText(instance, "flavorName") ?? "",
    ...readRootDisk(instance),
    addresses: Object.fromEntries(
      portNames.map((port, index) => [
        port,
        ports[index]!.urn ? ports[index]!.addresses : (config?.listPortAddresses(port) ?? []),
      ]),
    ),
    externalPort: state.ofType(PORT_TYPE)[`${id}-external`]?.id,
    lostPorts: portNames.filter((_, index) => !ports[index]!.urn),
    adopted: ADOPTED_METADATA_KEY in metadata || undefined,
    firstHostKey: metadata[HOST_KEY_METADATA_KEY],
    user: (instance.inputs?.["metadata"] as Metadata | undefined)?.["sshUser"],
    failed: errors?.map(extractProviderErrorCause).join("; ") || undefined,
  };
}

function parseHost(
  { fingerprint, zone, addresses, disk }: DedicatedHostRecord,
  role: Role,
  config: ServerConfig | undefined,
  adoption: StateResource | undefined,
): Omit<DeployedServer, keyof PushFacts> {
  return {
    ...{ machine: fingerprint, firstHostKey: fingerprint, zone, flavor: "", image: "", imageId: "", lostPorts: [] },
    addresses: mergeAddresses(role, config, addresses),
    disk,
    release: adoption && (adoption.retainOnDelete ? "skipped" : "due"),
  };
}

/** A guest is gone with its host. */
function parseGuestServer(
  state: StateIndex,
  { id, role }: DeployedMachine,
  config: ServerConfig | undefined,
  creation: StateResource | undefined,
): Omit<DeployedServer, keyof PushFacts> | undefined {
  const [guest, machine] = [parseGuest(state, id), findMachineId(state, id)];
  if (!guest || machine === undefined) return undefined;
  return {
    ...{ machine, guest, user: guest.user, flavor: formatGuestSize(guest.size), zone: "", image: "", imageId: "" },
    addresses: mergeAddresses(role, config, guest.addresses),
    lostPorts: [],
    release: creation?.retainOnDelete ? "skipped" : undefined,
  };
}

/** Like a Neutron port, a machine has both its old and its new addresses during a change. */
function mergeAddresses(
  role: Role,
  config: ServerConfig | undefined,
  recorded: DeployedServer["addresses"],
): DeployedServer["addresses"] {
  return Object.fromEntries(
    listPortNames(role).map((port) => [
      port,
      [...new Set([...(config?.listPortAddresses(port) ?? []), ...(recorded[port] ?? [])])],
    ]),
  );
}

function readRootDisk(instance: StateResource): Pick<DeployedServer, "image" | "imageId" | "bootVolume"> {
  const metadata = (instance.outputs?.["allMetadata"] ?? instance.inputs?.["metadata"] ?? {}) as Metadata;
  const settings = metadata[BOOT_VOLUME_METADATA_KEYS.settings];
  if (settings !== undefined)
    return {
      image: metadata[BOOT_VOLUME_METADATA_KEYS.image] ?? "",
      imageId: metadata[BOOT_VOLUME_METADATA_KEYS.imageId] ?? "",
      bootVolume: JSON.parse(settings) as BootVolume,
    };
  const [name = "", imageId = ""] = ["imageName", "imageId"].map((key) => readText(instance, key));
  // The provider reports this name if Glance no longer has the image.
  return { image: name === "Image not found" ? imageId : name, imageId };
}

/** Extracts the cause from a provider error, where it follows the resource name and the error count. */
function extractProviderErrorCause(error: string): string {
  const [, last = error] = /^[^]*^\s*\* (.+)$/m.exec(error) ?? [];
  return last.trim();
}
