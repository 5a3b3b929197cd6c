import { setTimeout as sleep } from "node:timers/promises";
import * as openstack from "@pulumi/openstack";
import { pollFor } from "../../clients/process/poll.ts";
import { errorMessage } from "../../core/base/format.ts";
import type { Change } from "../../core/diff/change.ts";
import { MOVE_VIA_UNUSED_ZONE_HINT, configKeyForAvailabilityZone } from "../../core/diff/checks/zones.ts";
import type { Deployed } from "../../core/state/deployed.ts";
import { zoneCapacityKey, type ZoneCapacity, type ZoneMove } from "../../core/diff/zoneMoves.ts";
import type { Problem } from "../../core/config/problems.ts";
import { formatNameList } from "../../core/config/schema/messages.ts";
import { type CloudSession, ignoreNotFound } from "../../clients/openstack/session.ts";
import { capacityTestServerSelector, type NovaServer } from "../../clients/openstack/nova.ts";
import { lookupOptions } from "./provider.ts";

/** The first Nova microversion that accepts `networks: "none"`. */
const NO_NETWORK_MICROVERSION = "2.37";

/** The first Nova microversion that accepts the type of a boot volume. */
const VOLUME_TYPE_MICROVERSION = "2.67";

/**
 * How long to wait for the temporary server that tests a zone's capacity. Its hypervisor may have to fetch the image
 * first.
 */
const TEST_SERVER_TIMEOUT_MS = 600_000;

/** Matches Nova's fault when the scheduler, or the hypervisor that it chose, has no capacity. */
const NO_CAPACITY_FAULT_PATTERN = /no valid host|affinity/i;

/**
 * Finds out whether the target zones have capacity for the servers that are to move. Tenants cannot list hypervisors,
 * so this creates a temporary server (a probe) like the moving one, in the same server group but without a port. All
 * probes are deleted together at the end, because one hypervisor may have to hold servers of several roles. It runs
 * before any other change and touches no other server. Probes left by an interrupted run are deleted first; `ha-cluster
 * verify` also reports them.
 *
 * @param changeWith computes the change from the results so far
 * @param openSession logs in to the cloud; only called if a probe is needed
 */
export async function probeZoneCapacity(
  { serverGroups }: Pick<Deployed, "serverGroups">,
  clusterName: string,
  changeWith: (capacity: ZoneCapacity) => Pick<Change, "zoneMoves" | "images">,
  openSession: () => Promise<CloudSession>,
  pause = 1000,
): Promise<{ zoneCapacity: ZoneCapacity; problems: Problem[] }> {
  const capacity: Record<string, boolean> = {};
  const stopped = new AbortController();
  let step: ZoneMove | undefined;
  let prober: CapacityProber | undefined;
  // Pulumi kills the program 5 s after Ctrl-C, which leaves no time to finish a request or to list the servers first.
  const stop = (): void => {
    stopped.abort(new Error("interrupted"));
    void prober?.deleteCreatedServers();
  };
  const signals = ["SIGINT", "SIGTERM"] as const;
  for (const signal of signals) process.on(signal, stop);
  try {
    for (;;) {
      const { zoneMoves, images } = changeWith(capacity);
      if (zoneMoves.unprobed[0] === undefined) break;
      step = zoneMoves.unprobed[0];
      const { role, image, flavor } = step.planned;
      const group = serverGroups[role];
      if (group === undefined) throw new Error(`the Pulumi state has no server group for role ${role}`);
      const { id: flavorId } = await openstack.compute.getFlavor({ name: flavor! }, lookupOptions);
      prober ??= await CapacityProber.start(await openSession(), clusterName, pause, stopped.signal);
      capacity[zoneCapacityKey(step.planned)] = await prober.hasCapacityFor(step, {
        group,
        image: images[image!]!,
        flavor: flavorId,
      });
    }
    await prober?.deleteTestServers();
    stopped.signal.throwIfAborted();
    return { zoneCapacity: capacity, problems: [] };
  } catch (error) {
    await prober?.deleteTestServers().catch(() => undefined);
    const reason: unknown = stopped.signal.reason ?? error;
    return { zoneCapacity: capacity, problems: step ? [capacityProbeFailedProblem(step, reason)] : [] };
  } finally {
    for (const signal of signals) process.off(signal, stop);
  }
}

function capacityProbeFailedProblem({ planned, peersInZone: neighbors }: ZoneMove, error: unknown): Problem {
  return {
    path: configKeyForAvailabilityZone(planned),
    cause: `would move ${planned.id} to ${planned.availabilityZone} together with ${formatNameList(neighbors)}, but the zone's capacity could not be probed: ${errorMessage(error)}`,
    hint: `fix that error, or ${MOVE_VIA_UNUSED_ZONE_HINT}`,
  };
}

class CapacityProber {
  /** The IDs of the servers that Nova has confirmed, and that it has not yet been asked to delete. */
  private readonly createdIds: string[] = [];
  private readonly session: CloudSession;
  private readonly clusterName: string;
  private readonly pause: number;
  private readonly stopped: AbortSignal;

  constructor(session: CloudSession, clusterName: string, pause: number, stopped: AbortSignal) {
    this.session = session;
    this.clusterName = clusterName;
    this.pause = pause;
    this.stopped = stopped;
  }

  static async start(...args: ConstructorParameters<typeof CapacityProber>): Promise<CapacityProber> {
    const prober = new CapacityProber(...args);
    await prober.deleteTestServers();
    return prober;
  }

  /**
   * Creates a temporary server in the target zone and returns whether it started. The server keeps using the zone's
   * capacity until {@link deleteTestServers}.
   */
  async hasCapacityFor({ planned }: ZoneMove, { group, image, flavor }: Record<"group" | "image" | "flavor", string>) {
    this.stopped.throwIfAborted();
    const server = {
      name: `${planned.hostname}-room`,
      ...(planned.bootVolume
        ? {
            block_device_mapping_v2: [
              {
                boot_index: 0,
                source_type: "image",
                uuid: image,
                destination_type: "volume",
                volume_size: planned.bootVolume.size,
                volume_type: planned.bootVolume.type,
                delete_on_termination: true,
              },
            ],
          }
        : { imageRef: image }),
      flavorRef: flavor,
      availability_zone: planned.availabilityZone,
      networks: "none",
      metadata: capacityTestServerSelector(this.clusterName).metadata,
    };
    const body = { server, "os:scheduler_hints": { group } };
    const response = await this.session.call("compute", "servers", "POST", {
      body,
      microversion: planned.bootVolume?.type ? VOLUME_TYPE_MICROVERSION : NO_NETWORK_MICROVERSION,
    });
    const { id } = ((await response.json()) as { server: { id: string } }).server;
    this.createdIds.push(id);
    return await this.waitForTestServerToStart(id);
  }

  private async waitForTestServerToStart(id: string): Promise<boolean> {
    const read = async (): Promise<NovaServer> => {
      this.stopped.throwIfAborted();
      return (await this.session.read<{ server: NovaServer }>("compute", `servers/${id}`)).server;
    };
    const hasSettled = ({ status }: NovaServer): boolean => status === "ACTIVE" || status === "ERROR";
    const { status, fault } = await pollFor(read, hasSettled, TEST_SERVER_TIMEOUT_MS / 1000, this.pause);
    if (status === "ACTIVE") return true;
    if (status !== "ERROR")
      throw new Error(`the capacity test server did not start within ${TEST_SERVER_TIMEOUT_MS / 60_000} minutes`);
    const reason = fault?.message ?? "no reason given";
    if (NO_CAPACITY_FAULT_PATTERN.test(reason)) return false;
    throw new Error(`the capacity test server is in state ERROR: ${reason}`);
  }

  /** Sends all deletions at once. {@link deleteTestServers} repeats any that fail. */
  async deleteCreatedServers(): Promise<void> {
    await Promise.allSettled(this.createdIds.splice(0).map((id) => this.deleteServer(id)));
  }

  private async deleteServer(id: string): Promise<void> {
    await this.session.call("compute", `servers/${id}`, "DELETE").catch(ignoreNotFound);
  }

  /**
   * Deletes all temporary servers that tested a zone's capacity, including any whose creation was never confirmed, and
   * waits until their capacity is released.
   */
  async deleteTestServers(): Promise<void> {
    await this.deleteCreatedServers();
    const { path, are: isProbe } = capacityTestServerSelector(this.clusterName);
    const deleting = new Set<string>();
    for (const deadline = Date.now() + TEST_SERVER_TIMEOUT_MS; Date.now() < deadline;) {
      const { servers } = await this.session.read<{ servers: NovaServer[] }>("compute", path);
      const remaining = servers.filter(isProbe);
      if (remaining.length === 0) return;
      for (const { id } of remaining.filter((each) => !deleting.has(each.id))) {
        deleting.add(id);
        await this.deleteServer(id);
      }
      await sleep(this.pause);
    }
    throw new Error(`cannot delete a capacity probe server; find it with \`openstack server list --name '-room$'\``);
  }
}
