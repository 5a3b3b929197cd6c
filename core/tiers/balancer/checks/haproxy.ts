import { readNetworkOrAddress } from "../../../config/addresses.ts";
import type { Problem } from "../../../config/problems.ts";
import { hasKey, type PartialStackFile, sortedEntries, sortedKeys } from "../../../config/schema/draft.ts";
import { isSectionHeader } from "../schema/haproxy.ts";
import { setSecretHint } from "../../../config/schema/issues.ts";
import { formatKeyPath, quote } from "../../../config/schema/messages.ts";
import { readCertificateChain } from "./certificates.ts";
import { checkTrustedProxies } from "./services.ts";
import { stripTrailingSlashes } from "./routing.ts";

type PartialService = NonNullable<NonNullable<PartialStackFile["services"]>[string]>;

const ERROR_PAGE_STATUSES = ["403", "429", "500", "502", "503", "504"];

/** An error page must fit into HAProxy's 16 kB buffer together with its headers. */
const MAX_ERROR_PAGE_BYTES = 14_000;

/** Validates the keys of schema/haproxy.ts. */
export function* checkHaproxyOptions({ haproxy, services, appServers }: PartialStackFile): Generator<Problem> {
  yield* checkTrustedProxies("haproxy.acceptProxyFrom", haproxy?.acceptProxyFrom);
  yield* checkExtraLines("haproxy.extraLines", haproxy?.extraLines);
  for (const [name, service] of sortedEntries(services)) {
    if (!service) continue;
    const path = formatKeyPath(["services", name]);
    const group = appServers?.[service.servers ?? sortedKeys(appServers)[0] ?? ""];
    if (group && !hasKey(group, "addresses")) yield* checkRuntimeSupport(path, service);
    yield* checkProtocolOptions(path, service);
    yield* checkNetworkLists(path, service);
    yield* checkHeaderNames(path, service);
    yield* checkRedirects(path, service);
    yield* checkErrorPages(path, service);
    yield* checkUsers(["services", name, "basicAuth"], service.basicAuth);
    yield* checkUsers(["services", name, "stats", "users"], service.stats?.users);
    yield* checkExtraLines(`${path}.extraLines`, service.extraLines);
    yield* readCertificateChain(`${path}.serverTls.ca`, service.serverTls?.ca);
  }
}

function* checkRuntimeSupport(path: string, service: PartialService): Generator<Problem> {
  const hint = "remove the key; it is for a group that lists its servers in `addresses`";
  for (const key of ["serverTls", "sendProxy", "grpc"] as const) {
    if (service[key])
      yield {
        path: `${path}.${key}`,
        cause: "is not supported by ha-cluster's runtimes, which use plain HTTP/1.1",
        hint,
      };
  }
  if (service.healthCheck === "none")
    yield { path: `${path}.healthCheck`, cause: "cannot be `none`, because deployments rely on health checks", hint };
}

function* checkProtocolOptions(path: string, service: PartialService): Generator<Problem> {
  const isTcp = hasKey(service, "tcp");
  const { healthCheck } = service;
  const check = typeof healthCheck === "object" ? healthCheck : {};
  const isHttpCheck =
    (typeof healthCheck === "string" && healthCheck.startsWith("/")) ||
    (check.path ?? check.host ?? check.status) !== undefined;
  if (isHttpCheck && (isTcp || (check.send ?? check.expect) !== undefined)) {
    yield {
      path: `${path}.healthCheck`,
      cause: `is an HTTP check, but ${isTcp ? "this is a TCP service (`tcp`)" : "also has `send` or `expect`"}`,
      hint: "for a TCP check, remove the path, `host` and `status`",
    };
  }
  if (isTcp && service.balance === "uri")
    yield { path: `${path}.balance`, cause: "is `uri`, but this is a TCP service (`tcp`)", hint: "use `source`" };
  if (service.sni && service.serverTls)
    yield { path: `${path}.serverTls`, cause: "would encrypt the TLS traffic of `sni` twice", hint: "remove it" };
  if (isTcp) return;
  if (service.sni) yield { path: `${path}.sni`, cause: "applies only to a TCP service", hint: "use `hosts`" };
  if (service.extraLines?.frontend) {
    yield {
      path: `${path}.extraLines.frontend`,
      cause: "applies only to a TCP service, because HTTP services share their frontends",
      hint: "move the lines to `haproxy.extraLines.http` or `haproxy.extraLines.https`",
    };
  }
  if (service.hsts !== undefined && !hasKey(service, "https"))
    yield { path: `${path}.hsts`, cause: "has no effect without HTTPS", hint: "add `https: 443`, or remove `hsts`" };
}

function* checkNetworkLists(path: string, service: PartialService): Generator<Problem> {
  for (const key of ["allow", "deny", "maintenanceAllow"] as const) {
    for (const [index, text] of (service[key] ?? []).entries())
      yield* readNetworkOrAddress(`${path}.${key}[${index}]`, text);
  }
  if (service.allow?.length === 0) {
    yield {
      path: `${path}.allow`,
      cause: "is empty, so every client would be refused",
      hint: "list at least one network, or remove the key to allow all clients",
    };
  }
}

function* checkHeaderNames(path: string, service: PartialService): Generator<Problem> {
  for (const key of ["requestHeaders", "responseHeaders"] as const) {
    for (const name of [...sortedKeys(service[key]?.set), ...(service[key]?.remove ?? [])]) {
      if (name === undefined || /^\w[\w-]*$/.test(name)) continue;
      yield {
        path: `${path}.${key}`,
        cause: `${quote(name)} is not a valid header name`,
        hint: "use only letters, digits, hyphens and underscores",
      };
    }
  }
}

function* checkRedirects(path: string, { redirects = [] }: PartialService): Generator<Problem> {
  for (const [index, redirect] of redirects.entries()) {
    const [source = "", target = ""] = [redirect?.path, redirect?.location?.split(/[?#]/)[0]];
    if (source.length > 1 && `${target}/`.startsWith(`${stripTrailingSlashes(source)}/`)) {
      yield {
        path: `${path}.redirects[${index}].location`,
        cause: `would redirect in a loop, because \`path\` also matches everything below ${source}`,
        hint: `use the line \`http-request redirect location ${target} if { path ${source} }\` in \`extraLines.backend\``,
      };
    }
    if (!redirect || hasKey(redirect, "location") !== hasKey(redirect, "prefix")) continue;
    yield {
      path: `${path}.redirects[${index}]`,
      cause: "needs exactly one of `location` and `prefix`",
      hint: "use `location` for a fixed URL, or `prefix` to keep the request's path and query",
    };
  }
}

function* checkErrorPages(servicePath: string, { errorPages }: PartialService): Generator<Problem> {
  for (const [status, html = ""] of sortedEntries(errorPages)) {
    const path = `${servicePath}.${formatKeyPath(["errorPages", status])}`;
    if (!ERROR_PAGE_STATUSES.includes(status))
      yield { path, cause: "is not a status with an error page", hint: `use one of ${ERROR_PAGE_STATUSES.join(", ")}` };
    if (Buffer.byteLength(html) > MAX_ERROR_PAGE_BYTES)
      yield { path, cause: `exceeds ${MAX_ERROR_PAGE_BYTES} bytes`, hint: "load images and styles from another site" };
  }
}

function* checkUsers(keyPath: string[], users: PartialService["basicAuth"]): Generator<Problem> {
  if (users && sortedKeys(users).length === 0)
    yield { path: formatKeyPath(keyPath), cause: "has no users", hint: setSecretHint([...keyPath, "USER"]) };
  for (const [user, password] of sortedEntries(users)) {
    const path = formatKeyPath([...keyPath, user]);
    if (!/^[\w.@-]+$/.test(user))
      yield { path, cause: "is not a valid user name", hint: "use only letters, digits and . _ @ -" };
    if (typeof password === "string" && password.trim() === "")
      yield { path, cause: "is an empty password", hint: setSecretHint([...keyPath, user]) };
  }
}

/** Checks that raw lines stay in their section. HAProxy itself validates their content before it is reloaded. */
function* checkExtraLines(
  path: string,
  { sections, ...linesBySection }: Record<string, (string | undefined)[] | undefined> = {},
): Generator<Problem> {
  const first = sections?.[0];
  if (first !== undefined && !isSectionHeader(first))
    yield {
      path: `${path}.sections[0]`,
      cause: "does not begin a section",
      hint: "start with a line like `cache pages`",
    };
  for (const [section, lines = []] of sortedEntries(linesBySection)) {
    const index = lines.findIndex((line = "") => isSectionHeader(line));
    if (index < 0) continue;
    yield {
      path: `${path}.${section}[${index}]`,
      cause: "begins a new section",
      hint: "move that section to `haproxy.extraLines.sections`",
    };
  }
}
