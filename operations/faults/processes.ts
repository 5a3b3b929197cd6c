import type { Fault } from "./fault";
import { onMachines, same } from "./onMachines";
import { kill } from "./unit";

/** Faults of individual daemons, which leave the server and its network working. */
export const processFaults: Fault[] = [
  onMachines({
    name: "nothing",
    does: "no fault is injected, to measure a baseline",
    kind: "planned",
    hits: () => [],
    scripts: ({ active }) => same([active], { begin: ":", end: ":" }),
  }),
  onMachines({
    name: "planned",
    does: "the active load balancer enters maintenance mode and hands over its VIPs",
    kind: "planned",
    hits: ({ active }) => [active],
    scripts: ({ active }) =>
      same([active], {
        begin: "mkdir -p /run/ha-cluster && touch /run/ha-cluster/maintenance",
        end: "rm -f /run/ha-cluster/maintenance",
      }),
  }),
  onMachines({
    name: "keepalived-killed",
    does: "all keepalived processes on the active load balancer are killed (SIGKILL)",
    kind: "crash",
    hits: ({ active }) => [active],
    scripts: ({ active }) => same([active], { begin: kill("KILL", "keepalived"), end: "systemctl start keepalived" }),
  }),
  onMachines({
    name: "haproxy-killed",
    does: "all HAProxy processes on the active load balancer are killed (SIGKILL)",
    kind: "other",
    hits: ({ active }) => [active],
    scripts: ({ active }) => same([active], { begin: kill("KILL", "haproxy"), end: "systemctl start haproxy" }),
  }),
  onMachines({
    name: "haproxy-stopped",
    does: "HAProxy on the active load balancer hangs (SIGSTOP), keeping its sockets open without responding",
    kind: "other",
    hits: ({ active }) => [active],
    scripts: ({ active }) => same([active], { begin: kill("STOP", "haproxy"), end: kill("CONT", "haproxy") }),
  }),
];
