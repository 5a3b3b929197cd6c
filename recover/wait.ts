import { setTimeout as sleep } from "node:timers/promises";
import { interruption } from "../operate/interruption";
import type { CloudSession } from "../operate/openstack/session";
import { type Inventory, readInventory, type Server } from "./inventory";
import type { Deployment } from "./state";

type Say = (line: string) => void;

const PATIENCE_MS = 600_000;

/** What the project has when Nova has come to its end with these servers; after ten minutes with those that it has not. */
async function waitFor(
  session: CloudSession,
  what: string,
  isBusy: (server: Server) => boolean,
  say: Say,
): Promise<{ cloud: Inventory; busy: string[] }> {
  let said = false;
  for (const end = Date.now() + PATIENCE_MS; ;) {
    interruption.throwIfAborted();
    const cloud = await readInventory(session);
    const busy = cloud.servers.filter(isBusy).map(({ name }) => name);
    if (busy.length === 0 || Date.now() > end) return { cloud, busy };
    if (!said) say(`waiting for Nova, which ${what} ${busy.join(", ")}`);
    said = true;
    await sleep(1000);
  }
}

/**
 * What the project has once the servers are gone that a run had told Nova to delete: it goes on with that by itself. One that it
 * can't delete stays in the state, for the next run to try again.
 */
export async function withoutLeaving(
  session: CloudSession,
  { resources = [] }: Deployment,
  say: Say,
): Promise<Inventory> {
  const known = new Set(resources.map(({ id }) => id));
  const isLeaving = ({ id, "OS-EXT-STS:task_state": task }: Server): boolean => task === "deleting" && known.has(id);
  const { cloud, busy } = await waitFor(session, "deletes", isLeaving, say);
  if (busy.length > 0)
    say(`Nova does not come to an end with deleting ${busy.join(", ")}: ask the provider. The next run tries it again`);
  return cloud;
}

/** Nova goes on with a server whose run was cut. @throws when it does not get there */
export async function atRest(session: CloudSession, ids: readonly string[], say: Say): Promise<Server[]> {
  if (ids.length === 0) return [];
  const isBuilt = ({ id, status }: Server): boolean => ids.includes(id) && status === "BUILD";
  const { cloud, busy } = await waitFor(session, "builds", isBuilt, say);
  if (busy.length > 0) throw new Error(`waited ${PATIENCE_MS / 60_000} minutes for Nova to build ${busy.join(", ")}`);
  return cloud.servers.filter(({ id }) => ids.includes(id));
}

/** @throws when Nova does not delete them */
export async function gone(session: CloudSession, servers: readonly Server[], say: Say): Promise<void> {
  if (servers.length === 0) return;
  const isLeft = ({ id }: Server): boolean => servers.some((each) => each.id === id);
  const { busy } = await waitFor(session, "deletes", isLeft, say);
  if (busy.length > 0) throw new Error(`Nova does not delete ${busy.join(", ")}`);
}
