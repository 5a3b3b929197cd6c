import type { Fault } from "./fault";
import { defineScriptedFault, assignScripts } from "./onMachines";
import { signalUnitsScript } from "./unit";

/** Faults of individual daemons, which leave the server and its network working. */
export const processFaults: Fault[] = [
  defineScriptedFault({
    name: "nothing",
    does: "no fault is injected, to measure a baseline",
    kind: "planned",
    hits: () => [],
    scripts: ({ active }) => assignScripts([active], { begin: ":", end: ":" }),
  }),
  defineScriptedFault({
    name: "planned",
    does: "the active load balancer enters maintenance mode and hands over its VIPs",
    kind: "planned",
    hits: ({ active }) => [active],
    scripts: ({ active }) =>
      assignScripts([active], {
        begin: "mkdir -p /run/ha-cluster && touch /run/ha-cluster/maintenance",
        end: "rm -f /run/ha-cluster/maintenance",
      }),
  }),
  defineScriptedFault({
    name: "keepalived-killed",
    does: "all keepalived processes on the active load balancer are killed (SIGKILL)",
    kind: "crash",
    hits: ({ active }) => [active],
    scripts: ({ active }) =>
      assignScripts([active], { begin: signalUnitsScript("KILL", "keepalived"), end: "systemctl start keepalived" }),
  }),
  defineScriptedFault({
    name: "haproxy-killed",
    does: "all HAProxy processes on the active load balancer are killed (SIGKILL)",
    kind: "other",
    hits: ({ active }) => [active],
    scripts: ({ active }) =>
      assignScripts([active], { begin: signalUnitsScript("KILL", "haproxy"), end: "systemctl start haproxy" }),
  }),
  defineScriptedFault({
    name: "haproxy-stopped",
    does: "HAProxy on the active load balancer hangs (SIGSTOP), keeping its sockets open without responding",
    kind: "other",
    hits: ({ active }) => [active],
    scripts: ({ active }) =>
      assignScripts([active], {
        begin: signalUnitsScript("STOP", "haproxy"),
        end: signalUnitsScript("CONT", "haproxy"),
      }),
  }),
];
