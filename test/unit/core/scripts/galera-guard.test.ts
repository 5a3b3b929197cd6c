import assert from "node:assert/strict";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, test } from "node:test";
import { Node, NODES, PROGRAMS, UUID } from "./galera-nodes";

describe("a node that returns to a cluster that was bootstrapped without it", () => {
  const [away, founder, third] = NODES.map((address) => () => new Node(address)) as [
    () => Node,
    () => Node,
    () => Node,
  ];
  const APART =
    /this node has transactions up to seqno 105, but the running cluster has different transactions from 101 on, because one side was bootstrapped without the other/;

  test("is refused if it has transactions that the cluster lacks, even if the cluster's seqno is now higher", () => {
    const [a, b] = [away().stopped(105), founder().stopped(100)];
    assert.equal(b.start({ bootstrap: true }), "starts");
    b.runs(200);
    assert.match(a.start(), APART);
    a.stopped(-1).put("recovered", `--wsrep_start_position=${UUID}:105\n`);
    assert.match(a.start(), APART, "after a crash");
    assert.equal(a.stopped(100).start(), "starts", "a node with no diverged transactions may join");
  });

  test("may rejoin once it has the cluster's bootstrap records, whichever node bootstrapped", () => {
    const [a, b, c] = [away().stopped(100), founder(), third()];
    b.stopped(-1).put("recovered", `--wsrep_start_position=${UUID}:100\n`);
    assert.equal(b.start({ bootstrap: true }), "starts");
    b.runs(200);
    for (const each of [a, c]) each.getsFoundings(b);
    b.stopped(250);
    c.runs(300);
    for (const each of [a.stopped(280), b]) assert.equal(each.start(), "starts");
  });

  test("is refused if it was bootstrapped on its own while the other nodes kept running", () => {
    const [a, b] = [away().stopped(100), founder()];
    assert.equal(a.start({ bootstrap: true }), "starts");
    a.stopped(105);
    b.runs(200);
    assert.match(a.start(), APART);
  });

  test("does not bootstrap from diverged data, even if it is marked safe_to_bootstrap", () => {
    const [a, b] = [away().stopped(105, { last: true }), founder().stopped(100)];
    third().stopped(90);
    assert.match(a.decides(), /^bootstrap:/);
    assert.equal(b.start({ bootstrap: true }), "starts");
    b.stopped(103, { last: true });
    assert.match(a.decides(), /^wait: .* the other nodes were bootstrapped without this node's last transactions/);
    a.stopped(99);
    assert.match(b.decides(), /^bootstrap:/);
  });

  test("joins if the peers' older scripts report no bootstrap records", () => {
    const [a, b] = [away().stopped(105), founder().stopped(100)];
    assert.equal(b.start({ bootstrap: true }), "starts");
    b.runs(200);
    b.put("bin/galera-status.sh", b.script("galera-status.sh").replace(/\n\$STATUS_BOOTSTRAPS .*"$/m, '"'));
    assert.equal(a.start(), "starts");
  });
});

describe("Galera nodes after a power failure", () => {
  let a: Node, b: Node, c: Node;
  beforeEach(() => void ([a, b, c] = [new Node(NODES[0]), new Node(NODES[1]), new Node(NODES[2])]));
  const waiting = (): boolean[] => [a, b, c].map((node) => node.waits());

  test("nodes that failed together all start, regardless of how often each has restarted", () => {
    for (const [starts, node] of [a, b, c].entries()) node.lostPower(4, [a, b, c], starts);
    assert.deepEqual(waiting(), [false, false, false]);
  });

  test("a node that failed first waits until the other nodes are running", () => {
    a.lostPower(3, [a, b, c]);
    for (const node of [b, c]) node.lostPower(4, [b, c]);
    assert.deepEqual(waiting(), [true, false, false]);
    for (const node of [b, c]) node.runs(100);
    assert.equal(a.waits(), false);
  });

  test("a node that failed first also waits if the other nodes have new member IDs", () => {
    a.lostPower(3, [a, new Node("198.51.100.24"), new Node("198.51.100.25")]);
    for (const node of [b, c]) node.lostPower(7, [b, c]);
    assert.deepEqual(waiting(), [true, false, false]);
  });

  test("a node waits for unreachable members of its last view, which may have continued without it", () => {
    a.lostPower(3, [a, b, c]);
    b.lostPower(4, [b, c]);
    rmSync(c.root, { recursive: true });
    assert.equal(a.waits(), true);
    rmSync(b.root, { recursive: true });
    assert.equal(a.waits(), true);
  });
});

describe("Galera nodes after a power failure, with one node still down", () => {
  const WRITES = "var/lib/galera-status/writes";
  /** @param writer index of the last writer among the two returned nodes */
  function back(seqnos: [number, number], writer?: 0 | 1): [Node, Node] {
    const all = NODES.map((address) => new Node(address));
    const [away, ...others] = all;
    others.forEach((node, at) => node.lostPower(4, all, 0, seqnos[at]).saysWhatItHas());
    rmSync(away!.root, { recursive: true });
    if (writer !== undefined) others[writer]!.put(WRITES, "");
    return others as [Node, Node];
  }

  for (const [seqnos, writer, founder] of [
    [[100, 99], 0, 0],
    [[99, 100], 0, 1],
    [[100, 100], 1, 0],
  ] as const)
    test(`with seqnos ${seqnos.join(" and ")} and the writer back, the node with the newest data bootstraps`, () => {
      const nodes = back([...seqnos], writer);
      assert.match(nodes[1 - founder]!.goesOn(), new RegExp(`${nodes[founder].address} must bootstrap the cluster`));
      if (writer !== founder) {
        assert.notEqual(
          nodes[founder].goesOn(),
          "bootstraps",
          "must wait until the peer has cleared its writer marker",
        );
        nodes[founder].put("run/ha-cluster-founds", "");
        assert.equal(nodes[writer].waits(), true);
        assert.ok(!existsSync(join(nodes[writer].root, WRITES)));
        // Stands in for the peer's earlier report that the writer is back.
        nodes[founder].put(WRITES, "");
      }
      assert.equal(nodes[founder].goesOn(), "bootstraps");
      assert.equal(readFileSync(join(nodes[founder].root, "run/ha-cluster-founded-at"), "utf8"), "100\n");
    });

  test("without the writer, the nodes wait and print the recovery command", () => {
    for (const node of back([100, 99]))
      assert.match(
        node.goesOn(),
        /none of the returned nodes is known to have been the writer.*ha-cluster recover database/,
      );
  });

  test("a node does not bootstrap alone, or with a peer from an older view", () => {
    const [b, c] = back([100, 99], 0);
    c.lostPower(3, [b, c]);
    assert.match(b.goesOn(), /no more than half of the 3 previous members are back/);
    rmSync(c.root, { recursive: true });
    assert.match(b.goesOn(), /no more than half of the 3/);
  });

  test("exactly half of the previous members cannot bootstrap", () => {
    const [b, c] = back([100, 99], 0);
    b.lostPower(5, [b, c]);
    rmSync(c.root, { recursive: true });
    assert.match(b.goesOn(), /no more than half of the 2/);
  });

  test("a node does not bootstrap while its peer's seqno is unknown", () => {
    const [b, c] = back([100, 99], 0);
    c.remove("run/ha-cluster-position");
    assert.match(b.goesOn(), /the node with the newest data must bootstrap/);
  });

  test("a node that returns during a bootstrap waits, and is then checked for diverged data", () => {
    const [b, c] = back([100, 99], 0);
    assert.equal(b.goesOn(), "bootstraps");
    const a = new Node(NODES[0]);
    assert.equal(a.lostPower(4, [a, b, c], 0, 105).waits(), true);
    b.runs(200);
    assert.match(a.start(), /the running cluster has not recorded its bootstrap position/);
    b.put("var/lib/mysql/ha_cluster/founded_100_1.frm", "");
    b.remove("run/ha-cluster-founded-at");
    assert.match(
      a.start(),
      /this node has transactions up to seqno 105, but the running cluster has different transactions from 101 on/,
    );
  });

  test("the bootstrap is cancelled if the missing node responds at the last moment", () => {
    const [b, c] = back([100, 99], 0);
    const a = new Node(NODES[0]);
    a.lostPower(4, [a, b, c]);
    b.put(
      "bin/ask.sh",
      `#!/bin/sh\n[ -e $ROOT/run/ha-cluster-founds ] && touch $ROOT/seen\n[ "$2" != ${a.address} ] || [ -e $ROOT/seen ] || exit 1\n${PROGRAMS["ask.sh"]}\n`,
    );
    assert.equal(b.goesOn(), "", "the node must start normally, without a bootstrap");
    assert.ok(existsSync(join(b.root, "seen")) && existsSync(join(b.root, "var/lib/mysql/gvwstate.dat")));
  });
});

describe("a node that crashed during an ALTER TABLE", () => {
  const ALTER = /MariaDB on this node crashed during an ALTER TABLE/;
  let died: Node, other: Node, fresh: Node;
  beforeEach(() => {
    [died, other, fresh] = [new Node(NODES[0]).stopped(100), new Node(NODES[1]).stopped(90), new Node(NODES[2])];
    assert.equal(died.start(), "starts");
    died.died(105);
  });

  test("refuses both an automatic and a manual bootstrap, and reports its position", () => {
    for (const bootstrap of [false, true]) {
      const said = died.start({ bootstrap });
      assert.match(said, ALTER);
      assert.match(said, new RegExp(`21 \\(this node\\) has ${UUID}:105, possibly inconsistent$`, "m"));
      assert.match(said, new RegExp(`22 has ${UUID}:90$`, "m"));
    }
    assert.match(died.decides(), /^wait:/);
  });

  test("is not treated as empty by its peers", () => {
    died.start();
    fresh.put("var/lib/ha-cluster/may-found", "");
    assert.match(fresh.decides(), new RegExp(`^wait: .* has no data, but there is data on ${NODES[0]} ${NODES[1]}\\.`));
    assert.match(other.decides(), new RegExp(`^wait: .* ${NODES[0]} has newer data`));
  });

  test("joins a cluster only if that cluster has reached its seqno", () => {
    other.runs(104);
    assert.match(died.start(), /this node has transactions up to seqno 105, but the running cluster only up to 104/);
    other.runs(105);
    assert.equal(died.start(), "starts");
  });

  test("counts as empty if the crash happened during a full state transfer instead", () => {
    died.remove("var/lib/ha-cluster/galera-whole");
    assert.match(died.decides(), /^wait: .* this node has no data, but there is data on/);
    other.runs(50);
    assert.equal(died.start(), "starts");
  });
});

test("a node does not copy data that a newer MariaDB version has upgraded", () => {
  const [comes, second, third] = NODES.map((address) => new Node(address).runs(100)) as [Node, Node, Node];
  comes.put("etc/mysql/mariadb.conf.d/61-ha-cluster-at-once.cnf", 'wsrep_sst_donor = "third,second,"\n');
  const upgraded = (node: Node, to: string) => node.put(`var/lib/mysql/mysql/ha_cluster_version_${to}.frm`, "");
  const startOf = (version: string): string => {
    comes.put("bin/mariadbd", `#!/bin/sh\necho 'mariadbd  Ver ${version}.9-MariaDB-0+deb13u1 for debian-linux-gnu'\n`);
    const [said, donors] = [comes.stopped(90).start(), join(comes.root, "run/ha-cluster-donors")];
    return existsSync(donors) ? readFileSync(donors, "utf8") : said;
  };
  upgraded(third, "11_8");
  assert.equal(startOf("10.11"), "MYSQLD_OPTS=--wsrep-sst-donor=second\n");
  assert.equal(startOf("11.8"), "starts");
  for (const to of ["11_8", "11_10"]) upgraded(second, to);
  assert.match(startOf("10.11"), /Refusing to start MariaDB 10\.11: all other nodes run a newer version/);
  assert.equal(startOf("11.8"), "MYSQLD_OPTS=--wsrep-sst-donor=third\n");
  for (const each of [second, third]) each.stopped(90);
  assert.equal(startOf("10.11"), "starts", "an older node may start while no cluster is running");
});
