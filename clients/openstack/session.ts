import type { Stack } from "../pulumi/stack.ts";
import { buildTokenRequest } from "./buildTokenRequest.ts";
import { type CloudAccess, resolveCloudAccess } from "./cloudAccess.ts";
import { type CloudRequest, fetchFromCloud } from "./fetchFromCloud.ts";

export { type CloudAccess, resolveCloudAccess };

/** An authenticated OpenStack session. Requests name a service by its Keystone catalog type, such as `compute`. */
export class CloudSession {
  private readonly access: CloudAccess;
  private readonly catalog: readonly CatalogService[];
  private token: string;
  /** The OpenStack project that the Keystone token is scoped to. */
  readonly projectId: string | undefined;
  /** The names of the user's Keystone roles in the OpenStack project. */
  readonly roles: readonly string[];

  private constructor(
    access: CloudAccess,
    catalog: readonly CatalogService[],
    token: string,
    projectId: string | undefined,
    roles: readonly string[],
  ) {
    this.access = access;
    this.catalog = catalog;
    this.token = token;
    this.projectId = projectId;
    this.roles = roles;
  }

  static async open(access: CloudAccess): Promise<CloudSession> {
    const url = `${access.auth.auth_url!.replace(/(\/v3)?\/*$/, "")}/v3/auth/tokens`;
    const response = await fetchOrThrow(url, buildTokenRequest(access.auth), access);
    const { token } = (await response.json()) as {
      token: { catalog?: CatalogService[]; project?: { id: string }; roles?: { name: string }[] };
    };
    return new CloudSession(
      access,
      token.catalog ?? [],
      response.headers.get("X-Subject-Token")!,
      token.project?.id,
      (token.roles ?? []).map(({ name }) => name),
    );
  }

  /** Reads a resource or a list. The pages of a Nova, Neutron, Cinder or Glance list are joined into one. */
  async read<T>(type: string, path: string): Promise<T> {
    const readPage = async (pagePath: string) => (await (await this.call(type, pagePath)).json()) as ListPage;
    const [resource, filters] = path.split(/\?(.*)/);
    const query = new URLSearchParams(filters);
    let page = await readPage(path);
    for (let next = findNextPage(page); next; next = findNextPage(page)) {
      const { key, marker } = next;
      if (marker === query.get("marker"))
        throw new Error(`Cannot list ${key}: the ${type} service repeats the same page. Report this to the provider`);
      // Take only the `marker` parameter from the next-page URL, which may name an internal host or use plain HTTP.
      query.set("marker", marker);
      const following = await readPage(`${resource}?${query.toString()}`);
      page = { ...following, [key]: [page[key], following[key]].flat() };
    }
    return page as T;
  }

  /**
   * Sends a request to a service, and logs in again if the token has expired.
   *
   * @param requestOptions the JSON `body`, the Nova or Cinder `microversion` if a newer one is needed, and the timeout in
   * `seconds` (default: 60)
   */
  call(type: string, path: string, method = "GET", requestOptions: CloudRequestOptions = {}): Promise<Response> {
    return this.send(type, path, method, requestOptions).catch(async (error: unknown) => {
      // Tokens usually expire after an hour, and a rollout may take longer. A request rejected with 401 had no effect,
      // so it is safe to retry.
      if (!isUnauthorized(error)) throw error;
      this.token = (await CloudSession.open(this.access)).token;
      return this.send(type, path, method, requestOptions);
    });
  }

  private async send(
    type: string,
    path: string,
    method: string,
    { body, microversion, seconds }: CloudRequestOptions,
  ): Promise<Response> {
    const options = {
      method,
      headers: {
        "X-Auth-Token": this.token,
        ...(microversion !== undefined &&
          (type === "compute"
            ? { "X-OpenStack-Nova-API-Version": microversion }
            : { "OpenStack-API-Version": `volume ${microversion}` })),
        ...(body !== undefined && { "Content-Type": "application/json" }),
      },
      ...(body !== undefined && { body: JSON.stringify(body) }),
    };
    return fetchOrThrow(`${this.endpoint(type)}/${path}`, options, this.access, seconds);
  }

  endpoint(type: string): string {
    const { interface: wanted, region } = this.access;
    const service = this.catalog.find((each) => each.type === type);
    const endpoint = service?.endpoints.find(
      (each) => each.interface === wanted && (region === undefined || each.region === region),
    );
    if (!endpoint)
      throw new Error(
        `The OpenStack service catalog has no ${wanted} endpoint for the ${type} service. Check the region and the interface`,
      );
    return endpoint.url.replace(/\/+$/, "");
  }
}

/** An OpenStack API responded with an HTTP error status. */
export class CloudHttpError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** The HTTP status of a failed API request. Undefined for other errors, such as a timeout. */
export function httpStatusOf(error: unknown): number | undefined {
  return error instanceof CloudHttpError ? error.status : undefined;
}

/** For `catch`: a resource that does not exist is undefined, and other errors remain. */
export function ignoreNotFound(error: unknown): undefined {
  if (httpStatusOf(error) !== 404) throw error;
  return undefined;
}

/** Whether the cloud rejected the token or the credentials. */
export function isUnauthorized(error: unknown): boolean {
  return httpStatusOf(error) === 401;
}

interface CloudRequestOptions {
  body?: unknown;
  microversion?: string;
  seconds?: number;
}

interface CatalogService {
  type: string;
  endpoints: { interface: string; region: string; url: string }[];
}

type ListPage = Record<string, unknown>;

/** Returns the key that holds a list's items and the marker of the next page, unless this is the last page. */
function findNextPage(page: ListPage): { key: string; marker: string } | undefined {
  for (const [key, items] of Object.entries(page)) {
    if (!Array.isArray(items)) continue;
    const links = page[`${key}_links`] as { rel: string; href: string }[] | undefined;
    const link = links?.find(({ rel }) => rel === "next")?.href ?? page.next;
    if (typeof link !== "string") continue;
    const marker = new URLSearchParams(link.split("?")[1]).get("marker") ?? (items as { id?: string }[]).at(-1)?.id;
    if (marker !== undefined) return { key, marker };
  }
  return undefined;
}

async function fetchOrThrow(
  url: string,
  request: CloudRequest,
  access: CloudAccess,
  seconds?: number,
): Promise<Response> {
  const response = await fetchFromCloud(new URL(url), request, access, seconds);
  if (!response.ok)
    throw new CloudHttpError(
      response.status,
      `OpenStack request ${new URL(url).pathname} failed with HTTP ${response.status}${await readErrorMessage(response)}`,
    );
  return response;
}

/** Extracts the error message, if any, from a body such as `{ "forbidden": { "message": "Quota exceeded …" } }`. */
async function readErrorMessage(response: Response): Promise<string> {
  const found = /"message": ?"((?:[^"\\]|\\.)+)"/.exec(await response.text());
  return found ? `: ${found[1]!}` : "";
}

/** Logs in to the cloud that the stack was deployed to, using the configuration of its provider. */
export function openCloudSessionForStack(
  { options }: Stack,
  { cloud }: { cloud: { provider: Record<string, unknown> } },
): Promise<CloudSession> {
  return CloudSession.open(resolveCloudAccess(cloud.provider, { ...process.env, ...options.environment }));
}
