import type { BootVolume } from "../base/bootVolume";
import {
  ADOPTED_METADATA_KEY,
  BOOT_VOLUME_METADATA_KEYS,
  HOST_KEY_METADATA_KEY,
  INCOMPLETE_RECOVERY_MARKER,
} from "../plan/serverMetadata";
import { parseStep } from "./parseStep";
import { ServerConfig } from "./ServerFiles";
import { listPortNames } from "./parseInventory";
import { type DeployedServer, ONE_TIME_SERVER_STEPS } from "./deployed";
import { StateIndex, readText } from "./StateIndex";
import { type StateResource, INSTANCE_TYPE, PORT_TYPE, REMOTE_COMMAND_TYPE } from "./resources";
import type { DeployedMachine } from "./inventory";
import { includesPushEvent, REMOVAL_REASON } from "./pushTriggers";
import { hasLegacyDecommissionScript } from "./legacy/olderRecords";
import { omitUndefined } from "../base/records";

type Metadata = Partial<Record<string, string>>;

/** Parses the Nova instance of a machine, if it has one. */
export function parseServer(
  state: StateIndex,
  { id, role, name, ports }: DeployedMachine,
  config: ServerConfig | undefined,
): DeployedServer | undefined {
  const instance = state.ofType(INSTANCE_TYPE)[id];
  if (!instance) return undefined;
  const command = (step: string): StateResource | undefined => state.ofType(REMOTE_COMMAND_TYPE)[`${id}-${step}`];
  const scripts = parseStep(command("scripts"));
  const hasLoggedIn = scripts.machine === instance.id;
  const metadata = (instance.outputs?.["allMetadata"] ?? {}) as Metadata;
  const firstHostKey = metadata[HOST_KEY_METADATA_KEY];
  const labels = omitUndefined(
    Object.fromEntries(ONE_TIME_SERVER_STEPS.map((step) => [step, parseStep(command(step)).label])),
  );
  const { farewell = "" } = labels;
  const portNames = listPortNames(role);
  const errors = instance.initErrors?.filter((error) => error !== INCOMPLETE_RECOVERY_MARKER);
  return omitUndefined({
    id,
    role,
    machine: instance.id ?? "",
    hostname: name,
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
    pushed: command("config") !== undefined,
    adopted: ADOPTED_METADATA_KEY in metadata || undefined,
    firstHostKey,
    isHostKeyUnconfirmed: (firstHostKey !== undefined && !hasLoggedIn) || undefined,
    supportsDecommission: scripts.scriptVersion !== undefined || hasLegacyDecommissionScript(command("scripts")),
    user: hasLoggedIn ? scripts.login : (instance.inputs?.["metadata"] as Metadata | undefined)?.["sshUser"],
    labels,
    isDecommissioned:
      farewell.startsWith(REMOVAL_REASON) && !includesPushEvent(parseStep(command("config")).trigger, farewell),
    failed: errors?.map(extractProviderErrorCause).join("; ") || undefined,
  });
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
