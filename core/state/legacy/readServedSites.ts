import { sortUnique } from "../../base/collections.ts";
import { HAPROXY_CONFIG_PATH } from "../../hosts/ownConfigFiles.ts";
import {
  describeOwnConfigSite,
  describeProtocol,
  digestHandwritten,
  listDistinctSites,
  parseCertificateName,
  type ServedRoute,
  type ServedService,
  type ServedSite,
} from "../../tiers/balancer/plan/servedSite.ts";
import type { Deployed } from "../deployed.ts";
import { fileInBundle } from "../../push/render/bundle.ts";
import { ServerConfig } from "../ServerFiles.ts";

/*
 * Releases up to 0.2.0 did not record what they serve, so it is read back from their files. The patterns here describe
 * what those releases rendered, and need not follow later changes to core/push/render/.
 */

const INTERNAL_FRONTEND = /^(metrics|database-in|database:readers-in|.*\.in)$/;
const EXTRA_LINE = /^(.*) # extraLines\n/gm;
const SECONDS_PER_UNIT: Record<string, number> = { s: 1, m: 60, h: 3600 };

/** Lists what the load balancers may be serving: several sites after an interrupted run, and none before the first. */
export function readServedSites({ configs, rollout }: Pick<Deployed, "configs" | "rollout">): ServedSite[] {
  const balancers = Object.values(configs).filter((config) => config.has(HAPROXY_CONFIG_PATH));
  if (balancers.length === 0) return [];
  if (rollout.served) return rollout.served;
  const hasOwnConfig = balancers.some(({ usesOwnConfig }) => usesOwnConfig);
  return listDistinctSites(hasOwnConfig ? [parseOwnConfigSite(balancers)] : balancers.map(parseSite));
}

function parseOwnConfigSite(configs: readonly ServerConfig[]): ServedSite {
  return describeOwnConfigSite(
    configs.flatMap(({ listeners }) => listeners),
    configs.flatMap(({ bundle }) =>
      captureAll(bundle, /^==> (\/etc\/(?:haproxy|keepalived)\/\S+)/gm).map((path) =>
        readFile(bundle, path).replaceAll(/^.* # added by ha-cluster$/gm, ""),
      ),
    ),
  );
}

function parseSite({ bundle }: ServerConfig): ServedSite {
  const text = readFile(bundle, HAPROXY_CONFIG_PATH);
  const generated = text.replaceAll(EXTRA_LINE, "");
  const listSections = (kind: string): [name: string, body: string][] =>
    [...generated.matchAll(new RegExp(`^${kind} (\\S+)\n((?: .*\n)*)`, "gm"))].map(([, name, body]) => [
      name!,
      inlineAcls(body!),
    ]);
  const frontends = listSections("frontend").filter(([name]) => !INTERNAL_FRONTEND.test(name));
  const routes = frontends.flatMap(([name, body]) => parseRoutes(name, body, bundle));
  const backends = listSections("backend").filter(([name]) => routes.some(({ service }) => service === name));
  const acmeLines = [...readFile(bundle, "/etc/ha-cluster/acme-certificates").matchAll(/^(\S+) \S+ \S+ \S+ (.*)/gm)];
  const first = frontends[0]?.[1] ?? "";
  const bufferSize = captureNumber(generated, /tune\.bufsize (\d+)/);
  return {
    routes,
    services: Object.fromEntries(backends.map(([name, body]) => [name, parseService(body)])),
    certificates: {
      ...Object.fromEntries(routes.flatMap(({ certificates }) => certificates.map((name) => [name, {}]))),
      ...Object.fromEntries(acmeLines.map(([, name, names]) => [name!, { names: names!.split(" "), kind: "acme" }])),
    },
    clients: {
      connections: captureNumber(first, /sc0_conn_cur gt (\d+)/) ?? 0,
      unlimited: captureAll(first, /connection accept if \{ src (\S+)/g),
      acceptProxyFrom: captureAll(first, /expect-proxy layer4 if \{ src (\S+)/g),
      headerBytes: bufferSize && bufferSize - (captureNumber(generated, /tune\.maxrewrite (\d+)/) ?? 0),
    },
    handwritten: digestHandwritten(captureAll(text, EXTRA_LINE)),
  };
}

/** Replaces each reference to a long list with the list. */
function inlineAcls(section: string): string {
  const declarations = /^ +acl (list-\d+) (\S+(?: -i)?) (.*)\n/gm;
  const lines = [...section.matchAll(declarations)];
  return section.replaceAll(declarations, "").replaceAll(/(?<= !?)list-\d+(?= |$)/gm, (name) => {
    const parts = lines.filter(([, each]) => each === name);
    return parts.length === 0 ? name : `{ ${parts[0]![2]!} ${parts.map((part) => part[3]).join(" ")} }`;
  });
}

function parseRoutes(frontend: string, body: string, bundle: string): ServedRoute[] {
  const binds = [...body.matchAll(/^ +bind \[?(\S+?)\]?:(\d+)( .*|$)/gm)].map(([, address, port, options]) => ({
    address: address!,
    port: Number(port),
    certificates: [
      ...captureAll(options!, / crt (\S+)/g),
      ...captureAll(options!, / crt-list (\S+)/g).flatMap((path) => readFile(bundle, path).trim().split("\n")),
    ].map(parseCertificateName),
  }));
  const redirects = captureAll(body, /^ +http-request redirect (.*)/gm);
  const selections = [...body.matchAll(/^ +http-request set-var\(txn\.service\) str\((\S+)\)(.*)/gm)];
  // With hosts or paths, each request is first assigned to a service, and the redirects and backends refer to that.
  const rules: [service: string | undefined, condition: string][] =
    selections.length > 0
      ? selections.map(([, name, condition]) => [
          redirects.some((line) => line.includes(`-m str ${name!} }`)) ? undefined : name,
          condition!,
        ])
      : [
          ...redirects.map((condition): [undefined, string] => [undefined, condition]),
          ...[...body.matchAll(/^ +(?:use|default)_backend (\S+)(.*)/gm)]
            .filter(([, name]) => !name!.endsWith("_websockets"))
            .map(([, name, condition]): [string, string] => [name!, condition!]),
        ];
  return rules.map(([service, condition]) => {
    const addresses = captureList(condition, /\{ dst (.*?) \}/) ?? binds.map(({ address }) => address);
    const port = captureNumber(condition, /dst_port (\d+)/) ?? binds[0]!.port;
    const [names, domainSuffix, path] = [
      parseHostNames(condition),
      /-m end (\S+)/.exec(condition)?.[1],
      parsePath(condition),
    ];
    return {
      scheme: frontend === "http-in" ? "http" : frontend === "https-in" ? "https" : "tcp",
      addresses,
      port,
      ...(names && { names }),
      ...(domainSuffix !== undefined && { domainSuffix }),
      ...(path !== undefined && { path }),
      service,
      certificates: sortUnique(
        binds.filter((bind) => bind.port === port && addresses.includes(bind.address)).flatMap((b) => b.certificates),
      ),
    };
  });
}

function parseService(body: string): ServedService {
  const networksAfter = (rule: string): string[] | undefined =>
    captureList(body, new RegExp(`${rule} \\{ (?:src|req\\.hdr_ip\\S+) (.*?) \\}`));
  const timeout = (name: string, fallback: number): number => {
    const [, value, unit] = new RegExp(`timeout ${name} (\\d+)([smh])$`, "m").exec(body) ?? [];
    return unit === undefined ? fallback : Number(value) * SECONDS_PER_UNIT[unit]!;
  };
  const server = /^ +server .*/m.exec(body)?.[0] ?? "";
  const proxy = / send-proxy(-v2)?\b/.exec(server);
  const requests = captureNumber(body, /sc2_conn_rate gt (\d+)/);
  return {
    servers: captureAll(body, /^ +server \S+ (\S+):\d+/gm),
    protocol: describeProtocol(
      / verifyhost (\S+)/.exec(server)?.[1],
      / (alpn|proto) h2/.test(server),
      proxy ? (proxy[1] ? "v2" : "v1") : undefined,
    ),
    allow: networksAfter("(?:deny|reject) unless"),
    deny: networksAfter("(?:deny|reject) if") ?? [],
    // The first two addresses are those of the load balancer's own probes.
    maintenanceAllow: networksAfter("deny_status 503 unless")?.slice(2),
    needsPassword: /^ +http-request auth /m.test(body),
    trustedProxies: captureAll(body, /acl trusted-proxy src (\S+)/g),
    redirects: [...body.matchAll(/http-request redirect \w+ "(.*?)" code \d+(.*)/g)].map(([, target, condition]) => ({
      host: parseHostNames(condition!)?.[0]?.toLowerCase(),
      path: condition!.includes("{ path / }") ? "/" : parsePath(condition!),
      target: target!
        .replaceAll("%%", "%")
        .replaceAll(/\\x(..)/g, (_, hex: string) => String.fromCharCode(parseInt(hex, 16))),
    })),
    statsPath: /stats uri (\S+)/.exec(body)?.[1],
    rateLimit:
      requests === undefined
        ? undefined
        : {
            requests,
            period: captureNumber(body, /conn_rate\((\d+)s\)/)!,
            exempt: networksAfter("table \\S+ unless") ?? [],
          },
    limits: {
      server: timeout("server", 60),
      tunnel: timeout("tunnel", 3600),
      queue: timeout("queue", 30),
      uploads: captureNumber(body, /sc1_conn_cur gt (\d+)/),
      connectionsPerServer: captureNumber(server, / maxconn (\d+)/),
    },
  };
}

function parseHostNames(condition: string): string[] | undefined {
  return captureList(condition, /\{ (?:hdr\(host\)\S*|req\.ssl_sni) -i (?!-m)(.*?) \}/);
}

function parsePath(condition: string): string | undefined {
  return /-m beg (\S*)\/ /.exec(condition)?.[1];
}

/** The content of a file in a bundle, or the empty string. */
function readFile(bundle: string, path: string): string {
  return fileInBundle(bundle, path).replace(/^.*\n/, "");
}

function captureAll(text: string, pattern: RegExp): string[] {
  return [...text.matchAll(pattern)].map(([, value]) => value!);
}

function captureList(text: string, pattern: RegExp): string[] | undefined {
  return pattern.exec(text)?.[1]?.split(" ");
}

function captureNumber(text: string, pattern: RegExp): number | undefined {
  const value = pattern.exec(text)?.[1];
  return value === undefined ? undefined : Number(value);
}
