import type { Fault } from "./fault.ts";
import { defineScriptedFault, assignScriptsToServers } from "./onMachines.ts";
import { renderSystemctlKill } from "./unit.ts";

/** Faults of individual daemons, which leave the server and its network working. */
export const processFaults: Fault[] = [
  defineScriptedFault({
    name: "nothing",
    description: "no fault is injected, to measure a baseline",
    kind: "planned",
    listAffectedServers: () => [],
    scripts: ({ activeBalancer: active }) => assignScriptsToServers([active], { injectScript: ":", revertScript: ":" }),
  }),
  defineScriptedFault({
    name: "planned",
    description: "the active load balancer enters maintenance mode and hands over its VIPs",
    kind: "planned",
    listAffectedServers: ({ activeBalancer: active }) => [active],
    scripts: ({ activeBalancer: active }) =>
      assignScriptsToServers([active], {
        injectScript: "mkdir -p /run/ha-cluster && touch /run/ha-cluster/maintenance",
        revertScript: "rm -f /run/ha-cluster/maintenance",
      }),
  }),
  defineScriptedFault({
    name: "keepalived-killed",
    description: "all keepalived processes on the active load balancer are killed (SIGKILL)",
    kind: "crash",
    listAffectedServers: ({ activeBalancer: active }) => [active],
    scripts: ({ activeBalancer: active }) =>
      assignScriptsToServers([active], {
        injectScript: renderSystemctlKill("KILL", "keepalived"),
        revertScript: "systemctl start keepalived",
      }),
  }),
  defineScriptedFault({
    name: "haproxy-killed",
    description: "all HAProxy processes on the active load balancer are killed (SIGKILL)",
    kind: "other",
    listAffectedServers: ({ activeBalancer: active }) => [active],
    scripts: ({ activeBalancer: active }) =>
      assignScriptsToServers([active], {
        injectScript: renderSystemctlKill("KILL", "haproxy"),
        revertScript: "systemctl start haproxy",
      }),
  }),
  defineScriptedFault({
    name: "haproxy-stopped",
    description: "HAProxy on the active load balancer hangs (SIGSTOP), keeping its sockets open without responding",
    kind: "other",
    recovery: { seconds: 2.5, movesOnce: true },
    listAffectedServers: ({ activeBalancer: active }) => [active],
    scripts: ({ activeBalancer: active }) =>
      assignScriptsToServers([active], {
        injectScript: renderSystemctlKill("STOP", "haproxy"),
        revertScript: renderSystemctlKill("CONT", "haproxy"),
      }),
  }),
];
