import type { OsRelease } from "../../core/hosts/hosts.ts";

/** The requirements that existing hosts must meet before ha-cluster deploys to them, derived from the plan. */
export interface HostRequirements {
  hosts: ExpectedLoadBalancer[];
  /** The hosts that will run an application. */
  applications: ExpectedAppHost[];
  vips: { ipv4: string[]; ipv6: string[]; internal: string };
  /** Whether the hosts keep their own haproxy.cfg and keepalived.conf. */
  usesOwnConfig?: boolean;
  /** The `virtual_router_id` of every planned VRRP instance. */
  routerIds: number[];
  /** The endpoints that HAProxy will bind. */
  binds: Endpoint[];
  /** The default HAProxy timeouts, in seconds, that apply because the stack file does not set them. */
  timeouts: { server?: number; tunnel?: number };
  /** Backend servers that every load balancer must be able to reach. */
  backends: Endpoint[];
}

export interface ExpectedLoadBalancer {
  name: string;
  external: { ipv4: string; ipv6?: string };
  internal: string;
  interfaces: { external: string; internal: string };
  /** The operating system release given in the stack file. */
  release?: OsRelease;
}

export interface ExpectedAppHost {
  name: string;
  internal: string;
  /** The TCP ports that must be unused on the application host. */
  ports: number[];
  /** The folder that the application's runtime writes to. */
  folder?: string | undefined;
  release: OsRelease;
}

export interface Endpoint {
  address: string;
  port: number;
}
