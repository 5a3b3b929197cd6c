import type { Lab } from "./lab/lab.ts";

export interface CurlResponse {
  status: number;
  body: string;
}

/** The JSON response of the sample application, which describes the server and the request. */
export interface SampleAppResponse {
  server: string;
  datacenter: string;
  client: { realIp: string; forwardedFor: string; forwardedProto: string };
  database: { server: string; written: string; read: string };
}

export interface HttpOptions {
  method?: string;
  data?: string;
  headers?: string[];
  /** A PEM file with the CA that must have signed the server's certificate. */
  caFile?: string;
  /** The host name to verify in the certificate. The connection still goes to the address in the URL. */
  hostname?: string;
}

/** Sends one request with curl from the lab cloud's client network namespace, which simulates the internet. */
export async function requestFromClient(lab: Lab, url: string, options: HttpOptions = {}): Promise<CurlResponse> {
  const { code, stdout, stderr } = await lab.runInClientNamespace("curl", ...curlArguments(url, options));
  if (code !== 0) throw new Error(`curl ${url} exited with code ${code}: ${stderr.trim()}`);
  return parseCurlOutput(stdout);
}

function curlArguments(url: string, { method, data, headers = [], caFile, hostname }: HttpOptions): string[] {
  const target = new URL(url);
  const port = target.port || (target.protocol === "https:" ? "443" : "80");
  const requestUrl =
    hostname === undefined ? url : url.replace(target.host, hostname + (target.port ? `:${port}` : ""));
  return [
    "--silent",
    "--show-error",
    "--globoff",
    "--max-time",
    "5",
    "--write-out",
    "\n%{http_code}",
    ...(method === undefined ? [] : ["--request", method]),
    ...(data === undefined ? [] : ["--data-binary", data]),
    ...headers.flatMap((header) => ["--header", header]),
    ...(caFile === undefined ? [] : ["--cacert", caFile]),
    ...(hostname === undefined ? [] : ["--resolve", `${hostname}:${port}:${target.hostname}`]),
    requestUrl,
  ];
}

function parseCurlOutput(output: string): CurlResponse {
  const lastNewline = output.lastIndexOf("\n");
  return { status: Number(output.slice(lastNewline + 1)), body: output.slice(0, lastNewline) };
}
