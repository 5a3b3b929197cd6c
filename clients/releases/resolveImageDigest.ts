import { hash } from "node:crypto";
import { Agent, fetch, ProxyAgent, type Response } from "undici";
import { DEFAULT_REGISTRY, type ImageReference } from "../../core/tiers/app/container/imageReference.ts";
import { selectProxy } from "../openstack/selectProxy.ts";

export interface RegistryLogin {
  user: string;
  password: string;
}

const MANIFEST_TYPES = [
  "application/vnd.oci.image.index.v1+json",
  "application/vnd.oci.image.manifest.v1+json",
  "application/vnd.docker.distribution.manifest.list.v2+json",
  "application/vnd.docker.distribution.manifest.v2+json",
];
const TIMEOUT_MS = 30_000;

/** Asks a registry for the digest of a tag. It needs no skopeo, which the operator's machine may lack. */
export async function resolveImageDigest(reference: ImageReference, login?: RegistryLogin): Promise<string> {
  const { host, repository, tag } = reference;
  const url = `https://${host === DEFAULT_REGISTRY ? "registry-1.docker.io" : host}/v2/${repository}/manifests/${tag}`;
  const { HTTPS_PROXY, https_proxy, NO_PROXY, no_proxy } = process.env;
  const proxy = selectProxy(new URL(url), { https: HTTPS_PROXY || https_proxy, exceptions: NO_PROXY || no_proxy });
  const dispatcher = proxy ? new ProxyAgent(proxy.href) : new Agent();
  const request = (method: string, target: string | URL, authorization?: string): Promise<Response> =>
    fetch(target, {
      method,
      headers: { accept: [...MANIFEST_TYPES, "application/json"].join(", "), ...(authorization && { authorization }) },
      dispatcher,
      signal: AbortSignal.timeout(TIMEOUT_MS),
    }).catch((error: unknown) => {
      // fetch() only reports "fetch failed". The reason is in the innermost cause.
      let reason = error as NodeJS.ErrnoException;
      while (reason.cause instanceof Error) reason = reason.cause;
      throw new Error(`cannot reach ${new URL(target).host}: ${reason.message || reason.code}`, { cause: error });
    });
  const requireOk = (response: Response): Response => {
    if (response.ok) return response;
    if (response.status === 404) throw new Error(`${host} has no image ${repository} with the tag ${tag}`);
    if (![401, 403].includes(response.status)) throw new Error(`${host} answered with status ${response.status}`);
    throw new Error(`${host} refuses access to ${repository} ${login ? `as ${login.user}` : "without a login"}`);
  };
  try {
    // Docker Hub counts a GET towards its limit of pulls, but not a HEAD.
    let response = await request("HEAD", url);
    let authorization: string | undefined;
    if (response.status === 401) {
      authorization = login && `Basic ${Buffer.from(`${login.user}:${login.password}`).toString("base64")}`;
      const tokenUrl = findTokenUrl(response.headers.get("www-authenticate") ?? "", repository);
      if (tokenUrl) {
        const answer = requireOk(await request("GET", tokenUrl, authorization));
        const tokens = (await answer.json()) as Record<string, string | undefined>;
        authorization = `Bearer ${tokens["token"] ?? tokens["access_token"] ?? ""}`;
      }
      response = await request("HEAD", url, authorization);
    }
    const digest = requireOk(response).headers.get("docker-content-digest") ?? "";
    if (/^sha256:[0-9a-f]{64}$/.test(digest)) return digest;
    const manifest = await requireOk(await request("GET", url, authorization)).arrayBuffer();
    return `sha256:${hash("sha256", Buffer.from(manifest))}`;
  } finally {
    await dispatcher.destroy();
  }
}

/** Returns where a Bearer challenge says to get a token. */
function findTokenUrl(challenge: string, repository: string): URL | undefined {
  if (!/^bearer /i.test(challenge)) return undefined;
  const read = (name: string): string => new RegExp(`\\b${name}="([^"]*)"`, "i").exec(challenge)?.[1] ?? "";
  if (!read("realm").startsWith("https://")) throw new Error("the registry's token service does not use HTTPS");
  const url = new URL(read("realm"));
  if (read("service") !== "") url.searchParams.set("service", read("service"));
  url.searchParams.set("scope", `repository:${repository}:pull`);
  return url;
}
