import { until } from "../process/poll.ts";
import { type CloudSession, ignoreNotFound } from "./session.ts";

export interface NovaServer {
  id: string;
  /** The server's Nova status, such as `ACTIVE`, `SHUTOFF` or `ERROR`. */
  status: string;
  fault?: { message: string };
  name?: string;
  /** The flavor's ID, or from microversion 2.47 its name, which outlives the flavor. */
  flavor?: { id?: string; original_name?: string };
  metadata?: Record<string, string>;
  /** When the server was last built, rebuilt, evacuated or resized. The time is UTC but has no zone suffix. */
  "OS-SRV-USG:launched_at"?: string | null;
  "OS-EXT-AZ:availability_zone"?: string;
  /** The same for the project's servers on one hypervisor. Empty for a server that has none. */
  hostId?: string;
}

export interface NovaServerGroup {
  id: string;
  name: string;
  policies: string[];
  /** The IDs of the servers. */
  members: string[];
}

/**
 * The Nova metadata key that marks a temporary server created to test a zone's free capacity. The value is the
 * cluster's original name.
 */
export const CAPACITY_PROBE_METADATA_KEY = "ha-cluster-room";

/**
 * Identifies the temporary servers that `pulumi up` creates to test a zone's free capacity. Returns their Nova
 * metadata, the API path that lists them, and a predicate that recognizes them.
 */
export function capacityTestServerSelector(clusterName: string) {
  return {
    metadata: { [CAPACITY_PROBE_METADATA_KEY]: clusterName },
    path: `servers/detail?name=${encodeURIComponent("-room$")}`,
    are: ({ metadata }: NovaServer): boolean => metadata?.[CAPACITY_PROBE_METADATA_KEY] === clusterName,
  };
}

/** The timeout for attaching a Neutron port. Nova responds only after the port is attached. */
const PORT_ATTACH_TIMEOUT_SECONDS = 120;

/** The same limit as the OpenStack provider's, for each half of a resize. */
const RESIZE_TIMEOUT_SECONDS = 1800;

/** A minimal Nova client. It is needed because a Pulumi refresh does not detect that a server is in ERROR. */
export class Nova {
  private readonly session: CloudSession;

  constructor(session: CloudSession) {
    this.session = session;
  }

  /** Returns the server's status, such as `ACTIVE`, `SHUTOFF` or `ERROR`. */
  async status(server: string): Promise<string> {
    return (await this.session.read<{ server: NovaServer }>("compute", `servers/${server}`)).server.status;
  }

  /**
   * Returns the server's Nova status, or undefined if the server does not exist. Looks up the ID first and then the
   * name: the server list omits Nova cells that are down, and the ID misses a server recreated since the Pulumi state
   * was saved.
   */
  async findServerStatus(server: string, name: string): Promise<string | undefined> {
    const status = await this.status(server).catch(ignoreNotFound);
    return status ?? (await this.servers()).find((each) => each.name === name)?.status;
  }

  /** Returns those of the servers that no longer exist, or whose flavor was deleted or withdrawn from the project. */
  async findServersWithoutFlavor(ids: readonly string[]): Promise<string[]> {
    const listed = await this.servers();
    const servers = await Promise.all(ids.map(async (id) => listed.find((each) => each.id === id) ?? this.find(id)));
    const flavors = [...new Set(servers.flatMap((server) => server?.flavor?.id ?? []))];
    const found = await Promise.all(
      flavors.map((id) => this.session.read("compute", `flavors/${encodeURIComponent(id)}`).catch(ignoreNotFound)),
    );
    const retired: unknown[] = flavors.filter((_, index) => found[index] === undefined);
    return ids.filter((_, index) => servers[index] === undefined || retired.includes(servers[index].flavor?.id));
  }

  /** Returns the name of the server's flavor, even of a deleted flavor. Undefined if the server does not exist. */
  async findFlavorName(server: string): Promise<string | undefined> {
    return (await this.find(server, "2.47"))?.flavor?.original_name;
  }

  private async find(server: string, microversion?: string): Promise<NovaServer | undefined> {
    const response = await this.session
      .call("compute", `servers/${server}`, "GET", { microversion })
      .catch(ignoreNotFound);
    return response && ((await response.json()) as { server: NovaServer }).server;
  }

  /** Resizes the server and confirms the resize. */
  async resize(server: string, flavorName: string): Promise<void> {
    const { flavors } = await this.session.read<{ flavors: { id: string; name: string }[] }>("compute", "flavors");
    const flavorRef = flavors.find(({ name }) => name === flavorName)?.id;
    if (flavorRef === undefined) throw new Error(`Flavor ${flavorName} was not found in this cloud`);
    const waitWhile = (...statuses: string[]): Promise<string> =>
      until(
        `the resize of server ${server}`,
        () => this.status(server),
        (status) => !statuses.includes(status),
        { seconds: RESIZE_TIMEOUT_SECONDS },
      );
    await this.runAction(server, { resize: { flavorRef } });
    let status = await waitWhile("RESIZE");
    // Some clouds confirm a resize by themselves.
    if (status === "VERIFY_RESIZE") {
      await this.runAction(server, { confirmResize: null });
      status = await waitWhile("RESIZE", "VERIFY_RESIZE");
    }
    if (status === "ERROR" || (await this.findFlavorName(server)) !== flavorName)
      throw new Error(
        `Nova did not resize the server to ${flavorName}, and its status is ${status}. For the cause, such as a smaller disk, run: openstack server event list --long ${server}`,
      );
  }

  /** Starts a server action of the Nova API, such as `{ pause: null }`. */
  async runAction(server: string, body: object): Promise<void> {
    await this.session.call("compute", `servers/${server}/action`, "POST", { body });
  }

  async start(server: string): Promise<void> {
    await this.runAction(server, { "os-start": null });
  }

  /** Requests a graceful shutdown of the server. */
  async stop(server: string): Promise<void> {
    await this.runAction(server, { "os-stop": null });
  }

  /** Returns the ID of the volume with the lowest device name, such as /dev/vda. */
  async findFirstVolume(server: string): Promise<string> {
    type Attachments = { volumeAttachments: { volumeId: string; device: string }[] };
    const response = await this.session.read<Attachments>("compute", `servers/${server}/os-volume_attachments`);
    const [first] = response.volumeAttachments.sort((a, b) => a.device.localeCompare(b.device));
    if (!first) throw new Error(`Nova lists no volume for server ${server}`);
    return first.volumeId;
  }

  /** Sets these keys of the server's metadata, and keeps the others. */
  async updateMetadata(server: string, metadata: Record<string, string>): Promise<void> {
    await this.session.call("compute", `servers/${server}/metadata`, "POST", { body: { metadata } });
  }

  /** Lists the IDs of the Neutron ports attached to the server. */
  async portsOf(server: string): Promise<string[]> {
    const path = `servers/${server}/os-interface`;
    const response = await this.session.read<{ interfaceAttachments: { port_id: string }[] }>("compute", path);
    return response.interfaceAttachments.map(({ port_id }) => port_id);
  }

  /** Attaches a Neutron port as the server's last network interface. */
  async attach(server: string, port: string): Promise<void> {
    const body = { interfaceAttachment: { port_id: port } };
    await this.session.call("compute", `servers/${server}/os-interface`, "POST", {
      body,
      seconds: PORT_ATTACH_TIMEOUT_SECONDS,
    });
  }

  /** Detaches a Neutron port from the server without deleting the port. */
  async detach(server: string, port: string): Promise<void> {
    await this.session.call("compute", `servers/${server}/os-interface/${port}`, "DELETE");
  }

  /** Returns those of the server groups that exist. */
  async findServerGroups(ids: readonly string[]): Promise<NovaServerGroup[]> {
    const read = (id: string) =>
      this.session.read<{ server_group: NovaServerGroup }>("compute", `os-server-groups/${id}`).catch(ignoreNotFound);
    return (await Promise.all(ids.map(read))).flatMap((response) => response?.server_group ?? []);
  }

  /** Lists the project's servers that are in ERROR. */
  async listFailedServers(): Promise<NovaServer[]> {
    return (await this.session.read<{ servers: NovaServer[] }>("compute", "servers/detail?status=ERROR")).servers;
  }

  /** Lists all servers of the project. */
  async servers(): Promise<NovaServer[]> {
    return (await this.session.read<{ servers: NovaServer[] }>("compute", "servers/detail")).servers;
  }
}
