import type * as pulumi from "@pulumi/pulumi";
import { jumpsOf } from "../core/diff/sshRoutes";
import { HAPROXY_TIMERS } from "../core/plan/timers";
import type { Context, Gate } from "./context";
import type { StandingDoor } from "./decommission";
import type { Door } from "./machines/machine";
import { pause, pushBetween } from "./oneTimeCommands";
import { filesBetween } from "../core/diff/transitions";

/**
 * Pushes a transitional configuration that supports both the old and the new settings, one server at a time. Load
 * balancers go first, so that the servers behind them can then switch.
 *
 * @returns the resources that each server's regular push must wait for
 */
export function moveServers(
  { plan, change, machines, nodeFiles }: Context,
  connect: StandingDoor,
  opts: { parent: pulumi.Resource },
  dependencies: Gate,
): Gate {
  const jumps = jumpsOf(change);
  let previous = dependencies;
  for (const { planned: node, standing: current } of change.kept) {
    const move = change.moves[node.id];
    if (!move || (move.due && !change.held.includes(node.id))) continue;
    const jumpHost = jumps(node.datacenter);
    const route =
      "external" in node
        ? { host: current.way ?? node.external.ipv4 }
        : { host: node.internal, ...(jumpHost && { jump: connect(jumpHost, { host: jumpHost.way! }) }) };
    const args = { role: node.role, ssh: connect(current, route), words: move.words, due: move.due };
    // The security groups must allow a new port before any server connects to it.
    const done = pushBetween(
      node.id,
      { ...args, files: filesBetween(plan, node, move, nodeFiles.samples) },
      opts,
      move.due ? [...previous, ...machines.shared] : [],
    );
    if (move.due) previous = [done];
  }
  return previous;
}

/** Waits for the keep-alive timeout. Until then, old HAProxy processes forward requests on existing connections to the old port. */
export function letPass(
  { change }: Context,
  ssh: Door | undefined,
  opts: { parent: pulumi.Resource },
  dependencies: Gate,
): Gate {
  if (!change.pause || !ssh) return dependencies;
  const { words, due } = change.pause;
  const done = pause("ports-pause", { ssh, seconds: HAPROXY_TIMERS.httpKeepAlive + 5, words, due }, opts, dependencies);
  return due ? [done] : dependencies;
}
