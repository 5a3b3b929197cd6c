import type { Release } from "../../core/config/hosts";

/** What is asked of the hosts, taken from the plan. */
export interface Expected {
  hosts: Host[];
  /** That are to run an application. */
  applications: AppHost[];
  vips: { ipv4: string[]; ipv6: string[]; internal: string };
  /** virtual_router_id of every instance the cluster will have. */
  routerIds: number[];
  /** What haproxy will bind. */
  binds: Endpoint[];
  /** Seconds that haproxy will wait where the stack file doesn't say how long. */
  timeouts: { server?: number; tunnel?: number };
  /** Backend servers that have to answer every load balancer. */
  backends: Endpoint[];
}

export interface Host {
  name: string;
  external: { ipv4: string; ipv6?: string };
  internal: string;
  interfaces: { external: string; internal: string };
  /** That the stack file states. */
  release?: Release;
}

export interface AppHost {
  name: string;
  internal: string;
  /** On which it is to listen. */
  ports: number[];
  /** In which its runtime is to write. */
  folder?: string | undefined;
  release: Release;
}

export interface Endpoint {
  address: string;
  port: number;
}
