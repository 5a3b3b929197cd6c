import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { describe, test } from "node:test";
import { FakeGaleraNode, NODES, UUID } from "../core/tiers/database/galera/server/galeraNodes.ts";

/* During an upgrade, Galera nodes with old and new scripts read each other's status. The lines below are those of 1ccc81ab. */

const WRITER_MARK = "var/lib/galera-status/writes";

const POWER_CUT_LINES = [
  `has ${UUID}:99, waiting`,
  "founded at 0",
  "view 0 4 23d17e79-fdf9-11f1-ba473d5fb215 21d17e79-fdf9-11f1-ba473d5fb215 22d17e79-fdf9-11f1-ba473d5fb215 23d17e79-fdf9-11f1-ba473d5fb215",
];

/** All three nodes lost power and the first stays down. `newest` has the most data of the two that are back. */
function afterPowerCut(): { newest: FakeGaleraNode; peer: FakeGaleraNode } {
  const all = NODES.map((address) => new FakeGaleraNode(address));
  const [down, newest, peer] = all as [FakeGaleraNode, FakeGaleraNode, FakeGaleraNode];
  newest.setPowerLost(4, all, 0, 100).recoverPosition();
  peer.setPowerLost(4, all, 0, 99).recoverPosition();
  rmSync(down.root, { recursive: true });
  return { newest, peer };
}

function assertSends(node: FakeGaleraNode, released: readonly string[]): void {
  const lines = node.statusLines();
  assert.deepEqual(
    released.filter((line) => !lines.includes(line)),
    [],
  );
}

describe("the status service sends the released lines", () => {
  test("in a running cluster", () => {
    const node = new FakeGaleraNode(NODES[0]);
    node.writeFile("var/lib/mysql/mysql/ha_cluster_version_11_8.frm", "");
    node.writeFile("etc/mysql/ha-cluster-transfers", "ABOVE=0\nTLS=used\n");
    node.writeFile("run/ha-cluster-founded-at", "7\n");
    node.writeFile(
      "says",
      `wsrep_cluster_status\tPrimary\nwsrep_cluster_state_uuid\t${UUID}\nwsrep_last_committed\t7\nwsrep_incoming_addresses\t,${NODES[0]}:0\n`,
    );
    assertSends(node, [
      `has ${UUID}:7, primary`,
      "founded at 0",
      "founding not noted yet",
      "upgraded to 11.8",
      "streams with tls=used",
      "witness votes",
    ]);
  });

  test("on the writer after a power cut", () => {
    const { peer } = afterPowerCut();
    peer.writeFile(WRITER_MARK, "");
    assertSends(peer, [...POWER_CUT_LINES, "wrote last"]);
  });
});

describe("the data-loss guard, with a peer that runs the released scripts", () => {
  /**
   * Whether the node with the most data bootstraps Galera without the node that is down.
   *
   * @param before the peer's status until that node announces the bootstrap
   * @param after the peer's status from then on
   */
  function bootstraps(before: readonly string[], after: readonly string[]): boolean {
    const { newest, peer } = afterPowerCut();
    for (const [name, lines] of Object.entries({ before, after }))
      peer.writeFile(name, `HTTP/1.1 503 Service Unavailable\r\n\r\nMariaDB does not answer\n${lines.join("\n")}\n`);
    peer.writeFile(
      "bin/galera-status.sh",
      `#!/bin/sh\nif [ -e ${newest.root}/run/ha-cluster-founds ]; then cat $ROOT/after; else cat $ROOT/before; fi\n`,
    );
    return newest.tryBootstrap() === "bootstraps";
  }

  const writer = [...POWER_CUT_LINES, "wrote last"];

  test("bootstraps once the last writer has given up that role", () => {
    assert.equal(bootstraps(writer, POWER_CUT_LINES), true);
  });

  test("waits while the peer is still the last writer, because it could continue with the missing node", () => {
    assert.equal(bootstraps(writer, writer), false);
  });

  test("waits if the last writer stops reporting its state", () => {
    assert.equal(bootstraps(writer, []), false);
  });

  test("waits if no running node was the writer, because the missing node may have the last transactions", () => {
    assert.equal(bootstraps(POWER_CUT_LINES, POWER_CUT_LINES), false);
  });
});
