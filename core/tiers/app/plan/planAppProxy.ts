import type { AppServers, Service } from "../../../config/spec.ts";
import type { ProxyTimeouts } from "../proxy/proxySettings.ts";
import { servesStaticFiles } from "../staticFiles.ts";
import { HAPROXY_TIMERS } from "../../balancer/plan/timers.ts";

/**
 * Plans the proxy on a group's servers. Its services share one queue, so their longest timeouts apply. A `command` or
 * jar gets no proxy if it may not speak HTTP, or if the stack file makes it listen on the group's port.
 */
export function planAppProxy(allServices: readonly Service[], group: AppServers): { proxy?: ProxyTimeouts } {
  const services = allServices.filter(({ servers }) => servers === group.name);
  const needsOwnPort =
    services.some(({ kind }) => kind === "tcp") ||
    group.environment.some(([name, value]) => /^(SERVER_)?PORT$/.test(name) && value === String(group.port));
  if ((group.command ?? group.jar) !== undefined && needsOwnPort && !servesStaticFiles(group)) return {};
  const queued = services.filter(({ kind }) => kind === "http");
  const findLongest = (name: keyof ProxyTimeouts): number =>
    Math.max(0, ...queued.map(({ timeouts }) => timeouts[name] ?? HAPROXY_TIMERS[name])) || HAPROXY_TIMERS[name];
  return { proxy: { queue: findLongest("queue"), server: findLongest("server") } };
}
