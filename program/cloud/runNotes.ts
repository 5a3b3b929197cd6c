import { type CloudSession, httpStatusOf } from "../../clients/openstack/session.ts";
import type { NovaServer } from "../../clients/openstack/nova.ts";
import { sortUnique } from "../../core/base/collections.ts";

/**
 * The first Nova microversion with server descriptions. A server created by an older client has its name as
 * description.
 */
const DESCRIPTION_MICROVERSION = "2.19";

const SERVER_DESCRIPTION_PREFIX = "ha-cluster: ";

type NovaServerWithDescription = NovaServer & { description?: string | null };

/**
 * Records each `pulumi up` in the Nova descriptions of some of the cluster's servers, which the Pulumi provider neither
 * reads nor writes. Two operators may have separate Pulumi states, or an old state may have been restored; the cloud is
 * the only thing that such states share.
 */
export class RunNotes {
  private readonly session: CloudSession;
  private readonly servers: readonly NovaServerWithDescription[];
  /** The error message for each existing server whose description could not be read. */
  readonly readErrors: readonly string[];

  private constructor(
    session: CloudSession,
    servers: readonly NovaServerWithDescription[],
    readErrors: readonly string[],
  ) {
    this.session = session;
    this.servers = servers;
    this.readErrors = readErrors;
  }

  /**
   * Reads the deployment records from the servers' Nova descriptions.
   *
   * @param ids Nova server ids; deleted servers are skipped
   */
  static async read(session: CloudSession, ids: readonly string[]): Promise<RunNotes> {
    const readErrors: string[] = [];
    const found = ids.map(async (id): Promise<NovaServerWithDescription[]> => {
      try {
        const response = await session.call("compute", `servers/${id}`, "GET", {
          microversion: DESCRIPTION_MICROVERSION,
        });
        return [((await response.json()) as { server: NovaServerWithDescription }).server];
      } catch (error) {
        if (httpStatusOf(error) !== 404) readErrors.push((error as Error).message);
        return [];
      }
    });
    return new RunNotes(session, (await Promise.all(found)).flat(), readErrors);
  }

  /** The distinct deployment records in the server descriptions: several if a run could not update every server. */
  get deploymentRecords(): string[] {
    const texts = this.servers.flatMap(({ description }) =>
      description?.startsWith(SERVER_DESCRIPTION_PREFIX) === true
        ? [description.slice(SERVER_DESCRIPTION_PREFIX.length)]
        : [],
    );
    return sortUnique(texts);
  }

  /**
   * Writes a deployment record into each server's Nova description, unless someone else has set that description.
   *
   * @throws if no server was updated
   */
  async write(text: string): Promise<void> {
    const writable = this.servers.filter(
      ({ name, description }) =>
        !description || description === name || description.startsWith(SERVER_DESCRIPTION_PREFIX),
    );
    if (writable.length === 0)
      throw new Error(this.readErrors[0] ?? "every server is deleted or has a custom description");
    const written = writable.map(async ({ id }) => {
      const body = { server: { description: `${SERVER_DESCRIPTION_PREFIX}${text}`.slice(0, 255) } };
      await this.session.call("compute", `servers/${id}`, "PUT", { microversion: DESCRIPTION_MICROVERSION, body });
    });
    const failures = (await Promise.allSettled(written)).filter((result) => result.status === "rejected");
    if (failures.length === written.length) throw failures[0]!.reason;
  }
}
