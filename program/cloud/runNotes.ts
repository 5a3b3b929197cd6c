import type { CloudSession } from "../../clients/openstack/session";
import type { Server } from "../../clients/openstack/nova";

/** The first Nova microversion with server descriptions. A server created by an older client has its name as description. */
const DESCRIBED = "2.19";

const OURS = "ha-cluster: ";

type Described = Server & { description?: string | null };

/**
 * Records each run in the descriptions of some of the cluster's servers, which the Pulumi provider neither reads nor
 * writes. Two operators may have separate states, or an old state may have been restored; the cloud is the only thing
 * that such states share.
 */
export class Notes {
  private constructor(
    private readonly session: CloudSession,
    private readonly servers: readonly Described[],
  ) {}

  /** @param ids Nova server ids; deleted servers are skipped */
  static async read(session: CloudSession, ids: readonly string[]): Promise<Notes> {
    const found = ids.map(async (id): Promise<Described[]> => {
      try {
        const response = await session.call("compute", `servers/${id}`, "GET", { microversion: DESCRIBED });
        return [((await response.json()) as { server: Described }).server];
      } catch {
        return [];
      }
    });
    return new Notes(session, (await Promise.all(found)).flat());
  }

  /** The distinct notes. There is normally one, or several if a run could not update every server. */
  get texts(): string[] {
    const texts = this.servers.flatMap(({ description }) =>
      description?.startsWith(OURS) === true ? [description.slice(OURS.length)] : [],
    );
    return [...new Set(texts)].sort();
  }

  /** Writes the note, except over descriptions that others have set. @returns whether at least one server was updated */
  async write(text: string): Promise<boolean> {
    const writable = this.servers.filter(
      ({ name, description }) => !description || description === name || description.startsWith(OURS),
    );
    const written = writable.map(async ({ id }) => {
      const body = { server: { description: `${OURS}${text}`.slice(0, 255) } };
      await this.session.call("compute", `servers/${id}`, "PUT", { microversion: DESCRIBED, body });
    });
    return (await Promise.allSettled(written)).some(({ status }) => status === "fulfilled");
  }
}
