import type { CloudSession } from "../../clients/openstack/session";
import type { Server } from "../../clients/openstack/nova";

/** From here on a server has a description; what an older client makes has its own name there. */
const DESCRIBED = "2.19";

const OURS = "ha-cluster: ";

type Described = Server & { description?: string | null };

/**
 * Two operators may each have a state of their own, and an old state may have been put back: what such states share is the cloud alone.
 * So each run notes itself in the descriptions of some of the cluster's servers, which Pulumi's provider neither reads nor writes.
 */
export class Notes {
  private constructor(
    private readonly session: CloudSession,
    private readonly servers: readonly Described[],
  ) {}

  /** @param ids Nova's, of servers that may be gone */
  static async read(session: CloudSession, ids: readonly string[]): Promise<Notes> {
    const found = ids.map(async (id): Promise<Described[]> => {
      try {
        const answer = await session.call("compute", `servers/${id}`, "GET", { microversion: DESCRIBED });
        return [((await answer.json()) as { server: Described }).server];
      } catch {
        return [];
      }
    });
    return new Notes(session, (await Promise.all(found)).flat());
  }

  /** Of one run, as a rule; of several where one could not write all. */
  get texts(): string[] {
    const texts = this.servers.flatMap(({ description }) =>
      description?.startsWith(OURS) === true ? [description.slice(OURS.length)] : [],
    );
    return [...new Set(texts)].sort();
  }

  /** Where nobody else has written something. @returns whether it stands on one at least */
  async write(text: string): Promise<boolean> {
    const free = this.servers.filter(
      ({ name, description }) => !description || description === name || description.startsWith(OURS),
    );
    const written = free.map(async ({ id }) => {
      const body = { server: { description: `${OURS}${text}`.slice(0, 255) } };
      await this.session.call("compute", `servers/${id}`, "PUT", { microversion: DESCRIBED, body });
    });
    return (await Promise.allSettled(written)).some(({ status }) => status === "fulfilled");
  }
}
