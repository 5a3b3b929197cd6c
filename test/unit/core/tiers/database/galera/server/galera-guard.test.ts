import assert from "node:assert/strict";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, test } from "node:test";
import { FakeGaleraNode, NODES, COMMAND_STUBS, UUID } from "./galeraNodes.ts";

describe("a node that returns to a cluster that was bootstrapped without it", () => {
  const [away, bootstrapper, third] = NODES.map((address) => () => new FakeGaleraNode(address)) as [
    () => FakeGaleraNode,
    () => FakeGaleraNode,
    () => FakeGaleraNode,
  ];
  const DIVERGED_MESSAGE =
    /this node has transactions up to seqno 105, but the running cluster has different transactions from 101 on, because one side was bootstrapped without the other/;

  test("is refused if it has transactions that the cluster lacks, even if the cluster's seqno is now higher", () => {
    const [a, b] = [away().setStopped(105), bootstrapper().setStopped(100)];
    assert.equal(b.start({ bootstrap: true }), "starts");
    b.setRunning(200);
    assert.match(a.start(), DIVERGED_MESSAGE);
    a.setStopped(-1).writeFile("recovered", `--wsrep_start_position=${UUID}:105\n`);
    assert.match(a.start(), DIVERGED_MESSAGE, "after a crash");
    assert.equal(a.setStopped(100).start(), "starts", "a node with no diverged transactions may join");
  });

  test("may rejoin once it has the cluster's bootstrap records, whichever node bootstrapped", () => {
    const [a, b, c] = [away().setStopped(100), bootstrapper(), third()];
    b.setStopped(-1).writeFile("recovered", `--wsrep_start_position=${UUID}:100\n`);
    assert.equal(b.start({ bootstrap: true }), "starts");
    b.setRunning(200);
    for (const each of [a, c]) each.copyBootstrapRecords(b);
    b.setStopped(250);
    c.setRunning(300);
    for (const each of [a.setStopped(280), b]) assert.equal(each.start(), "starts");
  });

  test("is refused if it was bootstrapped on its own while the other nodes kept running", () => {
    const [a, b] = [away().setStopped(100), bootstrapper()];
    assert.equal(a.start({ bootstrap: true }), "starts");
    a.setStopped(105);
    b.setRunning(200);
    assert.match(a.start(), DIVERGED_MESSAGE);
  });

  test("does not bootstrap from diverged data, even if it is marked safe_to_bootstrap", () => {
    const [a, b] = [away().setStopped(105, { last: true }), bootstrapper().setStopped(100)];
    third().setStopped(90);
    assert.match(a.decideAtBoot(), /^bootstrap:/);
    assert.equal(b.start({ bootstrap: true }), "starts");
    b.setStopped(103, { last: true });
    assert.match(a.decideAtBoot(), /^wait: .* the other nodes were bootstrapped without this node's last transactions/);
    a.setStopped(99);
    assert.match(b.decideAtBoot(), /^bootstrap:/);
  });

  test("joins if the peers' older scripts report no bootstrap records", () => {
    const [a, b] = [away().setStopped(105), bootstrapper().setStopped(100)];
    assert.equal(b.start({ bootstrap: true }), "starts");
    b.setRunning(200);
    b.writeFile("bin/galera-status.sh", b.script("galera-status.sh").replace(/\n\$STATUS_BOOTSTRAPS .*"$/m, '"'));
    assert.equal(a.start(), "starts");
  });
});

describe("Galera nodes after a power failure", () => {
  let a: FakeGaleraNode, b: FakeGaleraNode, c: FakeGaleraNode;
  beforeEach(
    () => void ([a, b, c] = [new FakeGaleraNode(NODES[0]), new FakeGaleraNode(NODES[1]), new FakeGaleraNode(NODES[2])]),
  );
  const waiting = (): boolean[] => [a, b, c].map((node) => node.isStartDelayed());

  test("nodes that failed together all start, regardless of how often each has restarted", () => {
    for (const [starts, node] of [a, b, c].entries()) node.setPowerLost(4, [a, b, c], starts);
    assert.deepEqual(waiting(), [false, false, false]);
  });

  test("a node that failed first waits until the other nodes are running", () => {
    a.setPowerLost(3, [a, b, c]);
    for (const node of [b, c]) node.setPowerLost(4, [b, c]);
    assert.deepEqual(waiting(), [true, false, false]);
    for (const node of [b, c]) node.setRunning(100);
    assert.equal(a.isStartDelayed(), false);
  });

  test("a node that failed first also waits if the other nodes have new member IDs", () => {
    a.setPowerLost(3, [a, new FakeGaleraNode("198.51.100.24"), new FakeGaleraNode("198.51.100.25")]);
    for (const node of [b, c]) node.setPowerLost(7, [b, c]);
    assert.deepEqual(waiting(), [true, false, false]);
  });

  test("a node waits for unreachable members of its last view, which may have continued without it", () => {
    a.setPowerLost(3, [a, b, c]);
    b.setPowerLost(4, [b, c]);
    rmSync(c.root, { recursive: true });
    assert.equal(a.isStartDelayed(), true);
    rmSync(b.root, { recursive: true });
    assert.equal(a.isStartDelayed(), true);
  });
});

describe("Galera nodes after a power failure, with one node still down", () => {
  const WRITER_MARKER = "var/lib/galera-status/writes";
  /** @param writer index of the last writer among the two returned nodes */
  function createReturnedNodes(seqnos: [number, number], writer?: 0 | 1): [FakeGaleraNode, FakeGaleraNode] {
    const all = NODES.map((address) => new FakeGaleraNode(address));
    const [away, ...others] = all;
    others.forEach((node, at) => node.setPowerLost(4, all, 0, seqnos[at]).recoverPosition());
    rmSync(away!.root, { recursive: true });
    if (writer !== undefined) others[writer]!.writeFile(WRITER_MARKER, "");
    return others as [FakeGaleraNode, FakeGaleraNode];
  }

  for (const [seqnos, writer, bootstrapper] of [
    [[100, 99], 0, 0],
    [[99, 100], 0, 1],
    [[100, 100], 1, 0],
  ] as const)
    test(`with seqnos ${seqnos.join(" and ")} and the writer back, the node with the newest data bootstraps`, () => {
      const nodes = createReturnedNodes([...seqnos], writer);
      assert.match(
        nodes[1 - bootstrapper]!.tryBootstrap(),
        new RegExp(`${nodes[bootstrapper].address} must bootstrap the cluster`),
      );
      if (writer !== bootstrapper) {
        assert.notEqual(
          nodes[bootstrapper].tryBootstrap(),
          "bootstraps",
          "must wait until the peer has cleared its writer marker",
        );
        nodes[bootstrapper].writeFile("run/ha-cluster-founds", "");
        assert.equal(nodes[writer].isStartDelayed(), true);
        assert.ok(!existsSync(join(nodes[writer].root, WRITER_MARKER)));
        // Stands in for the peer's earlier report that the writer is back.
        nodes[bootstrapper].writeFile(WRITER_MARKER, "");
      }
      assert.equal(nodes[bootstrapper].tryBootstrap(), "bootstraps");
      assert.equal(readFileSync(join(nodes[bootstrapper].root, "run/ha-cluster-founded-at"), "utf8"), "100\n");
    });

  test("without the writer, the nodes wait and print the recovery command", () => {
    for (const node of createReturnedNodes([100, 99]))
      assert.match(
        node.tryBootstrap(),
        /none of the returned nodes is known to have been the writer.*ha-cluster recover database/,
      );
  });

  test("a node does not bootstrap alone, or with a peer from an older view", () => {
    const [b, c] = createReturnedNodes([100, 99], 0);
    c.setPowerLost(3, [b, c]);
    assert.match(b.tryBootstrap(), /no more than half of the 3 previous members are back/);
    rmSync(c.root, { recursive: true });
    assert.match(b.tryBootstrap(), /no more than half of the 3/);
  });

  test("exactly half of the previous members cannot bootstrap", () => {
    const [b, c] = createReturnedNodes([100, 99], 0);
    b.setPowerLost(5, [b, c]);
    rmSync(c.root, { recursive: true });
    assert.match(b.tryBootstrap(), /no more than half of the 2/);
  });

  test("a node does not bootstrap while its peer's seqno is unknown", () => {
    const [b, c] = createReturnedNodes([100, 99], 0);
    c.remove("run/ha-cluster-position");
    assert.match(b.tryBootstrap(), /the node with the newest data must bootstrap/);
  });

  test("a node that returns during a bootstrap waits, and is then checked for diverged data", () => {
    const [b, c] = createReturnedNodes([100, 99], 0);
    assert.equal(b.tryBootstrap(), "bootstraps");
    const a = new FakeGaleraNode(NODES[0]);
    assert.equal(a.setPowerLost(4, [a, b, c], 0, 105).isStartDelayed(), true);
    b.setRunning(200);
    assert.match(a.start(), /the running cluster has not recorded its bootstrap position/);
    b.writeFile("var/lib/mysql/ha_cluster/founded_100_1.frm", "");
    b.remove("run/ha-cluster-founded-at");
    assert.match(
      a.start(),
      /this node has transactions up to seqno 105, but the running cluster has different transactions from 101 on/,
    );
  });

  test("the bootstrap is cancelled if the missing node responds at the last moment", () => {
    const [b, c] = createReturnedNodes([100, 99], 0);
    const a = new FakeGaleraNode(NODES[0]);
    a.setPowerLost(4, [a, b, c]);
    b.writeFile(
      "bin/ask.sh",
      `#!/bin/sh\n[ -e $ROOT/run/ha-cluster-founds ] && touch $ROOT/seen\n[ "$2" != ${a.address} ] || [ -e $ROOT/seen ] || exit 1\n${COMMAND_STUBS["ask.sh"]}\n`,
    );
    assert.equal(b.tryBootstrap(), "", "the node must start normally, without a bootstrap");
    assert.ok(existsSync(join(b.root, "seen")) && existsSync(join(b.root, "var/lib/mysql/gvwstate.dat")));
  });
});

describe("a node that crashed during an ALTER TABLE", () => {
  const ALTER_CRASH_MESSAGE = /MariaDB on this node crashed during an ALTER TABLE/;
  let died: FakeGaleraNode, other: FakeGaleraNode, fresh: FakeGaleraNode;
  beforeEach(() => {
    [died, other, fresh] = [
      new FakeGaleraNode(NODES[0]).setStopped(100),
      new FakeGaleraNode(NODES[1]).setStopped(90),
      new FakeGaleraNode(NODES[2]),
    ];
    assert.equal(died.start(), "starts");
    died.setCrashedDuringAlter(105);
  });

  test("refuses both an automatic and a manual bootstrap, and reports its position", () => {
    for (const bootstrap of [false, true]) {
      const said = died.start({ bootstrap });
      assert.match(said, ALTER_CRASH_MESSAGE);
      assert.match(said, new RegExp(`21 \\(this node\\) has ${UUID}:105, possibly inconsistent$`, "m"));
      assert.match(said, new RegExp(`22 has ${UUID}:90$`, "m"));
    }
    assert.match(died.decideAtBoot(), /^wait:/);
  });

  test("is not treated as empty by its peers", () => {
    died.start();
    fresh.writeFile("var/lib/ha-cluster/may-found", "");
    assert.match(
      fresh.decideAtBoot(),
      new RegExp(`^wait: .* has no data, but there is data on ${NODES[0]} ${NODES[1]}\\.`),
    );
    assert.match(other.decideAtBoot(), new RegExp(`^wait: .* ${NODES[0]} has newer data`));
  });

  test("joins a cluster only if that cluster has reached its seqno", () => {
    other.setRunning(104);
    assert.match(died.start(), /this node has transactions up to seqno 105, but the running cluster only up to 104/);
    other.setRunning(105);
    assert.equal(died.start(), "starts");
  });

  test("counts as empty if the crash happened during a full state transfer instead", () => {
    died.remove("var/lib/ha-cluster/galera-whole");
    assert.match(died.decideAtBoot(), /^wait: .* this node has no data, but there is data on/);
    other.setRunning(50);
    assert.equal(died.start(), "starts");
  });
});

test("a node does not copy data that a newer MariaDB version has upgraded", () => {
  const [joiner, second, third] = NODES.map((address) => new FakeGaleraNode(address).setRunning(100)) as [
    FakeGaleraNode,
    FakeGaleraNode,
    FakeGaleraNode,
  ];
  joiner.writeFile("etc/mysql/mariadb.conf.d/61-ha-cluster-at-once.cnf", 'wsrep_sst_donor = "third,second,"\n');
  const upgraded = (node: FakeGaleraNode, to: string) =>
    node.writeFile(`var/lib/mysql/mysql/ha_cluster_version_${to}.frm`, "");
  const startOf = (version: string): string => {
    joiner.writeFile(
      "bin/mariadbd",
      `#!/bin/sh\necho 'mariadbd  Ver ${version}.9-MariaDB-0+deb13u1 for debian-linux-gnu'\n`,
    );
    const [said, donors] = [joiner.setStopped(90).start(), join(joiner.root, "run/ha-cluster-donors")];
    return existsSync(donors) ? readFileSync(donors, "utf8") : said;
  };
  upgraded(third, "11_8");
  assert.equal(startOf("10.11"), "MYSQLD_OPTS=--wsrep-sst-donor=second\n");
  assert.equal(startOf("11.8"), "starts");
  for (const to of ["11_8", "11_10"]) upgraded(second, to);
  assert.match(startOf("10.11"), /Refusing to start MariaDB 10\.11: all other nodes run a newer version/);
  assert.equal(startOf("11.8"), "MYSQLD_OPTS=--wsrep-sst-donor=third\n");
  for (const each of [second, third]) each.setStopped(90);
  assert.equal(startOf("10.11"), "starts", "an older node may start while no cluster is running");
});

test("a node with data does not join a different cluster, which would overwrite it", () => {
  const [node, running] = NODES.map((address) => new FakeGaleraNode(address)) as [FakeGaleraNode, FakeGaleraNode];
  running.setRunning(200);
  assert.equal(node.setStopped(100).start(), "starts");
  const otherUuid = UUID.replace(/^\w/, "f");
  node.writeFile("var/lib/mysql/grastate.dat", `uuid:    ${otherUuid}\nseqno:   100\nsafe_to_bootstrap: 0\n`);
  assert.ok(node.start().includes(otherUuid));
});
