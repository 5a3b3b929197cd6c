import { BlockList, isIP } from "node:net";

/** The values of HTTP_PROXY, HTTPS_PROXY and NO_PROXY. */
export type ProxySettings = Partial<Record<"http" | "https" | "exceptions", string | undefined>>;

/** The Pulumi provider never uses a proxy for these hosts. */
const LOOPBACK_HOSTS = ["localhost", "127.0.0.0/8", "::1"];

/**
 * Returns the URL of the proxy for a request, or undefined for a direct connection. undici's EnvHttpProxyAgent is not
 * used, because it does not match subdomains and CIDR ranges in NO_PROXY as the Pulumi provider does.
 */
export function selectProxy(url: URL, { http, https, exceptions = "" }: ProxySettings = {}): URL | undefined {
  const [variable, proxy] = url.protocol === "https:" ? ["HTTPS_PROXY", https] : ["HTTP_PROXY", http];
  const patterns = [...LOOPBACK_HOSTS, ...(exceptions.toLowerCase().match(/[^\s,]+/g) ?? [])];
  if (!proxy || patterns.some((pattern) => matchesNoProxyEntry(url, pattern))) return undefined;
  const proxyUrl = proxy.includes("://") ? proxy : `http://${proxy}`;
  // The error message omits the proxy URL, which may contain a password.
  if (!/^https?:/i.test(proxyUrl) || !URL.canParse(proxyUrl))
    throw new Error(`${variable} is not the URL of an HTTP proxy. Use the form http://proxy.example:3128`);
  return new URL(proxyUrl);
}

function matchesNoProxyEntry({ hostname, port, protocol }: URL, entry: string): boolean {
  const host = hostname.replace(/^\[|\]$/g, "");
  const [, network = "", length] = /^(.+)\/(\d+)$/.exec(entry) ?? [];
  if (isIP(host) !== 0 && isIP(host) === isIP(network)) {
    const [range, family] = [new BlockList(), isIP(host) === 4 ? "ipv4" : "ipv6"] as const;
    if (Number(length) > (family === "ipv4" ? 32 : 128)) return false;
    range.addSubnet(network, Number(length), family);
    return range.check(host, family);
  }
  const hostAndPort = `${hostname}:${port || (protocol === "https:" ? 443 : 80)}`;
  const suffix = `.${entry.replace(/^\*?\./, "")}`;
  return entry === "*" || [host, hostAndPort].some((each) => each === entry || each.endsWith(suffix));
}
