import { isDnsName } from "../../../../config/addresses.ts";
import type { Problem } from "../../../../config/problems.ts";
import { formatNameList, quote } from "../../../../config/schema/messages.ts";
import type { Service, Spec } from "../../../../config/spec.ts";
import { listServerSelectors } from "../backendOptions.ts";
import { planUnmanagedBackends } from "../../../../hosts/plan/existing.ts";
import type { Plan } from "../../../../plan/plan.ts";

/** The backend options that render only keywords which haproxy 1.6 already has. */
const OPTIONS_FOR_ALL_VERSIONS = [
  "balance",
  "weights",
  "backupServers",
  "cookie",
  "sendProxy",
  "allow",
  "deny",
  "extraLines",
];

const STACK_KEY_BY_OPTION: Record<string, string> = { hasBasicAuth: "basicAuth", statsPath: "stats" };

/** Checks that the services' options name existing servers, and that every load balancer's haproxy supports them. */
export function* checkBackendOptions(spec: Spec, { appServers, loadBalancers }: Plan): Iterable<Problem> {
  const oldBalancer = loadBalancers.find(({ haproxy }) => !haproxy.release.supportsBackendOptions);
  const allServers = [...planUnmanagedBackends(spec), ...appServers];
  for (const service of spec.services) {
    const servers = allServers.filter(({ group }) => group === service.servers);
    yield* checkServerSelectors(service, [...new Set(servers.flatMap(listServerSelectors))]);
    if (!oldBalancer) continue;
    const paths = Object.keys(service.options ?? {})
      .filter((option) => !OPTIONS_FOR_ALL_VERSIONS.includes(option))
      .map((option) => `services.${service.name}.${STACK_KEY_BY_OPTION[option] ?? option}`);
    if (servers.some(({ internal }) => isDnsName(internal))) paths.push(`appServers.${service.servers}.addresses`);
    yield* paths.map((path) => ({
      path,
      cause: `has a value that needs HAProxy 2.2 or newer, but ${oldBalancer.hostname} has ${oldBalancer.haproxy.release.version}`,
      hint: "upgrade the host's operating system, or use that version's syntax in the service's `extraLines`",
    }));
  }
}

function* checkServerSelectors({ name, servers, options = {} }: Service, known: string[]): Iterable<Problem> {
  const used = { weights: Object.keys(options.weights ?? {}), backupServers: options.backupServers ?? [] };
  for (const [key, selectors] of Object.entries(used)) {
    for (const selector of selectors.filter((each) => !known.includes(each))) {
      yield {
        path: `services.${name}.${key}`,
        cause: `${quote(selector)} matches no server of the group \`${servers}\``,
        hint: `use one of ${formatNameList(known)}`,
      };
    }
  }
}
