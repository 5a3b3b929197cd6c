import type { Backend, HaproxyPeers } from "../plan/haproxy.ts";

/*
 * In a multi-primary database every node accepts writes, but locks such as GET_LOCK() and SELECT … FOR UPDATE are local
 * to a node. So all connections have to reach the same node. A stick table with a single entry records that node. The
 * peers protocol copies the entry to the other load balancers, and to the new process after a reload.
 */

const PEERS_SECTION_NAME = "load-balancers";

/** Renders the `localpeer` line of haproxy's `global` section, which names this load balancer among its peers. */
export function renderLocalPeerLine({ local }: HaproxyPeers): string {
  return `    localpeer ${local}\n`;
}

export function renderPeersSection({ members }: HaproxyPeers): string {
  return `peers ${PEERS_SECTION_NAME}\n${members.map(({ name, address, port }) => `    peer ${name} ${address}:${port}\n`).join("")}`;
}

/**
 * Renders the haproxy backend rules that send all connections to one database node, the writer. A node's status service
 * reads from the health check's X-Writer header whether it is the writer.
 */
export function renderStickyWriterRules({ name, servers }: Backend): string {
  const lines = [
    "# The only entry is the writer. It changes when that server is down.",
    `stick-table type integer size 10 peers ${PEERS_SECTION_NAME}`,
    "stick on int(1)",
    "# Open connections take precedence over an outdated entry from a peer that was partitioned.",
    ...servers.map((server) => `use-server ${server.name} if { srv_conn(${server.name}) gt 0 }`),
    "# Both ids are equal in the health check of the writer.",
    `http-check send hdr X-Writer %[int(1),table_server_id(${name})]/%[srv_id]`,
  ];
  return lines.map((line) => `    ${line}\n`).join("");
}
