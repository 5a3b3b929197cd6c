import { until } from "../process/poll.ts";
import type { CloudSession } from "./session.ts";

export interface CinderVolume {
  id: string;
  name: string;
  description?: string | null;
  /** The volume's status, such as `available`, `attaching` or `in-use`. */
  status: string;
  attachments: { server_id: string }[];
  /** The string `true` or `false`. */
  bootable?: string;
  availability_zone?: string;
}

/** One quota. An unlimited quota has the limit -1. */
interface CinderQuota {
  limit: number;
  in_use: number;
  reserved: number;
}

function hasEndpoint(session: CloudSession, type: string): boolean {
  try {
    return session.endpoint(type) !== "";
  } catch {
    return false;
  }
}

/** The first Cinder microversion that extends an attached volume. */
const ONLINE_EXTEND_MICROVERSION = "3.42";

/** A minimal Cinder client. */
export class Cinder {
  private readonly session: CloudSession;
  /** Cinder's type in the Keystone catalog. */
  readonly serviceType: string;

  private constructor(session: CloudSession, serviceType: string) {
    this.session = session;
    this.serviceType = serviceType;
  }

  /** Returns undefined if the cloud has no Cinder. */
  static find(session: CloudSession): Cinder | undefined {
    const serviceType = ["volumev3", "block-storage"].find((type) => hasEndpoint(session, type));
    return serviceType === undefined ? undefined : new Cinder(session, serviceType);
  }

  async listAvailableZones(): Promise<string[]> {
    const { availabilityZoneInfo: zones } = await this.session.read<{
      availabilityZoneInfo: { zoneName: string; zoneState: { available: boolean } }[];
    }>(this.serviceType, "os-availability-zone");
    return zones.filter(({ zoneState }) => zoneState.available).map(({ zoneName }) => zoneName);
  }

  async listVolumeTypes(): Promise<string[]> {
    const response = await this.session.read<{ volume_types: { name: string }[] }>(this.serviceType, "types");
    return response.volume_types.map(({ name }) => name);
  }

  async listVolumes(): Promise<CinderVolume[]> {
    return (await this.session.read<{ volumes: CinderVolume[] }>(this.serviceType, "volumes/detail")).volumes;
  }

  /** Extends an attached volume to `size` GiB, unless it is that large already. */
  async extendBootVolume(id: string, size: number): Promise<void> {
    type Volume = CinderVolume & { size: number };
    const read = async () => (await this.session.read<{ volume: Volume }>(this.serviceType, `volumes/${id}`)).volume;
    const settle = () => until(`volume ${id}`, read, ({ status }) => status !== "extending", { seconds: 600 });
    const before = await settle();
    if (before.bootable !== "true") throw new Error(`its first volume, ${id}, is not bootable`);
    if (before.size >= size) return;
    await this.session.call(this.serviceType, `volumes/${id}/action`, "POST", {
      body: { "os-extend": { new_size: size } },
      microversion: ONLINE_EXTEND_MICROVERSION,
    });
    const after = await settle();
    if (after.size < size) throw new Error(`Cinder did not extend volume ${id}, and its status is ${after.status}`);
  }

  /** Returns the project's quotas by name, such as `gigabytes`, or `gigabytes_ssd` for the volume type `ssd`. */
  async readQuotas(): Promise<Partial<Record<string, CinderQuota>>> {
    const path = `os-quota-sets/${this.session.projectId ?? ""}?usage=true`;
    return (await this.session.read<{ quota_set: Record<string, CinderQuota> }>(this.serviceType, path)).quota_set;
  }
}
