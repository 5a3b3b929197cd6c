import { readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { parse } from "yaml";
import type { Stack } from "../pulumi/stack";

/** The credentials and endpoint settings for a cloud. See the OpenStack client's documentation of clouds.yaml. */
export interface CloudAccess {
  auth: Record<string, string>;
  region?: string;
  interface: string;
}

/** An authenticated OpenStack session. Requests name a service by its Keystone catalog type, such as `compute`. */
export class CloudSession {
  private constructor(
    private readonly access: CloudAccess,
    private readonly catalog: readonly CatalogService[],
    private token: string,
    /** The OpenStack project that the Keystone token is scoped to. */
    readonly projectId: string | undefined,
    /** The names of the user's Keystone roles in the OpenStack project. */
    readonly roles: readonly string[],
  ) {}

  static async open(access: CloudAccess): Promise<CloudSession> {
    const url = access.auth.auth_url!.replace(/\/+$/, "");
    const response = await fetchFromCloud(`${/\/v3$/.test(url) ? url : `${url}/v3`}/auth/tokens`, {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify(buildTokenRequest(access.auth)),
    });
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

  async read<T>(type: string, path: string): Promise<T> {
    return (await (await this.call(type, path)).json()) as T;
  }

  /**
   * Sends a request to a service, and logs in again if the token has expired.
   *
   * @param requestOptions the JSON `body`, the Nova `microversion` if a newer one is needed, and the timeout in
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
        ...(microversion !== undefined && { "X-OpenStack-Nova-API-Version": microversion }),
        ...(body !== undefined && { "Content-Type": "application/json" }),
      },
      ...(body !== undefined && { body: JSON.stringify(body) }),
    };
    return fetchFromCloud(`${this.endpoint(type)}/${path}`, options, seconds);
  }

  private endpoint(type: string): string {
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
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message);
  }
}

/** The HTTP status of a failed API request. Undefined for other errors, such as a timeout. */
export function httpStatusOf(error: unknown): number | undefined {
  return error instanceof CloudHttpError ? error.status : undefined;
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

async function fetchFromCloud(url: string, options: RequestInit, seconds = 60): Promise<Response> {
  const signal = AbortSignal.timeout(seconds * 1000);
  const response = await fetch(url, { ...options, signal }).catch((error: unknown) => {
    // fetch() only reports "fetch failed". The reason is in the error's cause.
    const { cause = error } = error as Error;
    throw new Error(`Cannot reach the OpenStack API at ${new URL(url).origin}: ${(cause as Error).message}`, {
      cause: error,
    });
  });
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

/** Builds a Keystone v3 token request. Application credentials imply their project; a password login needs a scope. */
function buildTokenRequest(auth: Record<string, string>): unknown {
  if (auth.application_credential_id !== undefined) {
    const credential = { id: auth.application_credential_id, secret: auth.application_credential_secret };
    return { auth: { identity: { methods: ["application_credential"], application_credential: credential } } };
  }
  const domain = (id?: string, name?: string): object => (id === undefined ? { name: name ?? "Default" } : { id });
  const user = {
    ...(auth.user_id === undefined
      ? { name: auth.username, domain: domain(auth.user_domain_id ?? auth.domain_id, auth.user_domain_name) }
      : { id: auth.user_id }),
    password: auth.password,
  };
  const project =
    auth.project_id === undefined
      ? { name: auth.project_name, domain: domain(auth.project_domain_id ?? auth.domain_id, auth.project_domain_name) }
      : { id: auth.project_id };
  return { auth: { identity: { methods: ["password"], password: { user } }, scope: { project } } };
}

/**
 * Finds the cloud credentials in clouds.yaml or in the OS_* variables.
 *
 * @param provider the OpenStack provider's configuration, in which `cloud` names an entry of clouds.yaml
 * @throws if no cloud is configured
 */
export function resolveCloudAccess(provider: Record<string, unknown>, environment: NodeJS.ProcessEnv): CloudAccess {
  const chosen = typeof provider.region === "string" ? provider.region : environment.OS_REGION_NAME;
  const region = chosen === undefined ? {} : { region: chosen };
  const name = typeof provider.cloud === "string" ? provider.cloud : environment.OS_CLOUD;
  if (name !== undefined) return { ...readCloudsYaml(name, environment), ...region };
  if (environment.OS_AUTH_URL === undefined) {
    throw new Error(
      "No OpenStack cloud is configured. Set openstack:cloud in the stack file, or set OS_CLOUD or OS_AUTH_URL",
    );
  }
  const authVariables = Object.entries(environment).flatMap(([key, value]) =>
    key.startsWith("OS_") && value !== undefined ? [[key.slice("OS_".length).toLowerCase(), value] as const] : [],
  );
  return {
    auth: Object.fromEntries(authVariables),
    ...region,
    interface: environment.OS_INTERFACE ?? "public",
  };
}

function readCloudsYaml(name: string, environment: NodeJS.ProcessEnv): CloudAccess {
  const candidates = [
    ...(environment.OS_CLIENT_CONFIG_FILE === undefined ? [] : [environment.OS_CLIENT_CONFIG_FILE]),
    "clouds.yaml",
    join(homedir(), ".config", "openstack", "clouds.yaml"),
    "/etc/openstack/clouds.yaml",
  ];
  for (const file of candidates) {
    const cloud = readCloudsYamlEntry(file, name);
    if (!cloud) continue;
    const secret = readCloudsYamlEntry(file.replace(/clouds\.yaml$/, "secure.yaml"), name);
    return {
      auth: { ...cloud.auth, ...secret?.auth },
      ...(cloud.region_name === undefined ? {} : { region: cloud.region_name }),
      interface: cloud.interface ?? "public",
    };
  }
  throw new Error(`Cloud ${name} was not found in any clouds.yaml. Searched: ${candidates.join(", ")}`);
}

/** Logs in to the cloud that the stack was deployed to, using the configuration of its provider. */
export function openCloudSessionForStack(
  { options }: Stack,
  { cloud }: { cloud: { provider: Record<string, unknown> } },
): Promise<CloudSession> {
  return CloudSession.open(resolveCloudAccess(cloud.provider, { ...process.env, ...options.environment }));
}

interface CloudsYamlEntry {
  auth?: Record<string, string>;
  region_name?: string;
  interface?: string;
}

function readCloudsYamlEntry(path: string, name: string): CloudsYamlEntry | undefined {
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch {
    return undefined;
  }
  return (parse(text) as { clouds?: Record<string, CloudsYamlEntry> }).clouds?.[name];
}
