import { setTimeout as sleep } from "node:timers/promises";
import { interruptSignal } from "../../clients/process/interruption.ts";
import type { CloudSession } from "../../clients/openstack/session.ts";
import { pollFor } from "../../clients/process/poll.ts";
import { type CloudInventory, readInventory, type ListedNovaServer } from "./inventory.ts";
import type { ExportedDeployment } from "../../core/state/resources.ts";

type LineLogger = (line: string) => void;

const NOVA_TIMEOUT_MS = 600_000;

const BUSY_VOLUME_STATUSES = ["creating", "reserved", "attaching", "detaching", "extending", "deleting"];

/**
 * Polls Nova until no server matches `isBusy`, for at most ten minutes. Returns the project's resources and the names
 * of the servers that still match.
 */
async function waitForNova(
  session: CloudSession,
  action: string,
  isBusy: (server: ListedNovaServer) => boolean,
  log: LineLogger,
): Promise<{ cloud: CloudInventory; busy: string[] }> {
  let hasLogged = false;
  for (const deadline = Date.now() + NOVA_TIMEOUT_MS; ;) {
    interruptSignal.throwIfAborted();
    const cloud = await readInventory(session);
    const busy = cloud.servers.filter(isBusy).map(({ name }) => name);
    if (busy.length === 0 || Date.now() > deadline) return { cloud, busy };
    if (!hasLogged) log(`Waiting for Nova to ${action} ${busy.join(", ")}`);
    hasLogged = true;
    await sleep(1000);
  }
}

/**
 * Waits for Nova to finish the server deletions that an interrupted Pulumi run started, and returns the project's
 * resources. A server that Nova cannot delete stays in the Pulumi state, so that the next `pulumi up` retries.
 */
export async function waitForPendingDeletes(
  session: CloudSession,
  { resources = [] }: ExportedDeployment,
  log: LineLogger,
): Promise<CloudInventory> {
  const known = new Set(resources.map(({ id }) => id));
  // In the last step of a deletion, Nova still lists the server, with the status DELETED and no task state.
  const isBeingDeleted = ({ id, status, "OS-EXT-STS:task_state": task }: ListedNovaServer): boolean =>
    (task === "deleting" || status === "DELETED") && known.has(id);
  const { cloud, busy } = await waitForNova(session, "delete", isBeingDeleted, log);
  if (busy.length > 0)
    log(
      `Nova has not finished deleting ${busy.join(", ")}. Contact your cloud provider. The next \`pulumi up\` retries the deletion.`,
    );
  return cloud;
}

/**
 * Waits for the volume operations that an interrupted run started, because Cinder lists an attachment only once it is
 * complete. Throws on timeout.
 */
export async function waitForPendingVolumes(
  session: CloudSession,
  { pending_operations: pending = [] }: ExportedDeployment,
  log: LineLogger,
): Promise<void> {
  const namesAndIds = pending.flatMap(({ resource: { type, inputs = {} } }) =>
    /:Volume(Attach)?$/.test(type) ? [inputs["volumeId"] ?? inputs["name"]] : [],
  );
  if (namesAndIds.length === 0) return;
  log("Waiting for Cinder to finish the interrupted volume operations");
  const listBusyVolumes = async (): Promise<string[]> => {
    interruptSignal.throwIfAborted();
    return ((await readInventory(session)).volumes ?? [])
      .filter(({ id, name }) => namesAndIds.includes(id) || namesAndIds.includes(name))
      .filter(({ status }) => BUSY_VOLUME_STATUSES.includes(status))
      .map(({ name, status }) => `${name} is ${status}`);
  };
  const busy = await pollFor(listBusyVolumes, ({ length }) => length === 0, NOVA_TIMEOUT_MS / 1000);
  if (busy.length > 0)
    throw new Error(
      `A volume operation is stuck: ${busy.join(", ")}. Contact your cloud provider, then rerun this command.`,
    );
}

/** Waits for Nova to finish building the servers that an interrupted run created. Throws on timeout. */
export async function waitForServerBuilds(
  session: CloudSession,
  ids: readonly string[],
  log: LineLogger,
): Promise<ListedNovaServer[]> {
  if (ids.length === 0) return [];
  const isBuilding = ({ id, status }: ListedNovaServer): boolean => ids.includes(id) && status === "BUILD";
  const { cloud, busy } = await waitForNova(session, "build", isBuilding, log);
  if (busy.length > 0)
    throw new Error(`waited ${NOVA_TIMEOUT_MS / 60_000} minutes for Nova to build ${busy.join(", ")}`);
  return cloud.servers.filter(({ id }) => ids.includes(id));
}

/** Waits until the servers no longer exist. Throws on timeout. */
export async function waitUntilServersDeleted(
  session: CloudSession,
  servers: readonly ListedNovaServer[],
  log: LineLogger,
): Promise<void> {
  if (servers.length === 0) return;
  const stillExists = ({ id }: ListedNovaServer): boolean => servers.some((each) => each.id === id);
  const { busy } = await waitForNova(session, "delete", stillExists, log);
  if (busy.length > 0)
    throw new Error(`waited ${NOVA_TIMEOUT_MS / 60_000} minutes for Nova to delete ${busy.join(", ")}`);
}
