import assert from "node:assert/strict";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, test } from "node:test";
import { Node, NODES, PROGRAMS, UUID } from "./galera-nodes";

describe("a node that comes back to a cluster that was started anew without it", () => {
  const [away, founder, third] = NODES.map((address) => () => new Node(address)) as [
    () => Node,
    () => Node,
    () => Node,
  ];
  const APART =
    /it has transactions up to 105, and the cluster that runs has others from 101 on, started anew without them/;

  test("is refused with transactions that the cluster doesn't have, although it has more by now", () => {
    const [a, b] = [away().stopped(105), founder().stopped(100)];
    assert.equal(b.start({ founds: true }), "starts");
    b.runs(200);
    assert.match(a.start(), APART);
    a.stopped(-1).put("recovered", `--wsrep_start_position=${UUID}:105\n`);
    assert.match(a.start(), APART, "after a crash");
    assert.equal(a.stopped(100).start(), "starts", "with nothing of its own");
  });

  test("joins again whenever it has joined since, whoever has founded it", () => {
    const [a, b, c] = [away().stopped(100), founder(), third()];
    b.stopped(-1).put("recovered", `--wsrep_start_position=${UUID}:100\n`);
    assert.equal(b.start({ founds: true }), "starts");
    b.runs(200);
    for (const each of [a, c]) each.getsFoundings(b);
    b.stopped(250);
    c.runs(300);
    for (const each of [a.stopped(280), b]) assert.equal(each.start(), "starts");
  });

  test("is refused where it was started anew itself, and the others went on", () => {
    const [a, b] = [away().stopped(100), founder()];
    assert.equal(a.start({ founds: true }), "starts");
    a.stopped(105);
    b.runs(200);
    assert.match(a.start(), APART);
  });

  test("does not start the cluster with what that has given up, although it was the last to leave", () => {
    const [a, b] = [away().stopped(105, { last: true }), founder().stopped(100)];
    third().stopped(90);
    assert.match(a.decides(), /^found:/);
    assert.equal(b.start({ founds: true }), "starts");
    b.stopped(103, { last: true });
    assert.match(a.decides(), /^wait: .* it has transactions without which the others were started anew/);
    a.stopped(99);
    assert.match(b.decides(), /^found:/);
  });

  test("joins as before where the others have scripts that don't tell", () => {
    const [a, b] = [away().stopped(105), founder().stopped(100)];
    assert.equal(b.start({ founds: true }), "starts");
    b.runs(200);
    b.put("bin/galera-status.sh", b.script("galera-status.sh").replace(/\n\$STATUS_BOOTSTRAPS .*"$/m, '"'));
    assert.equal(a.start(), "starts");
  });
});

describe("nodes that lost their power", () => {
  let a: Node, b: Node, c: Node;
  beforeEach(() => void ([a, b, c] = [new Node(NODES[0]), new Node(NODES[1]), new Node(NODES[2])]));
  const waiting = (): boolean[] => [a, b, c].map((node) => node.waits());

  test("all at once start again together, however often they have tried", () => {
    for (const [starts, node] of [a, b, c].entries()) node.lostPower(4, [a, b, c], starts);
    assert.deepEqual(waiting(), [false, false, false]);
  });

  test("one before the others waits until these run", () => {
    a.lostPower(3, [a, b, c]);
    for (const node of [b, c]) node.lostPower(4, [b, c]);
    assert.deepEqual(waiting(), [true, false, false]);
    for (const node of [b, c]) node.runs(100);
    assert.equal(a.waits(), false);
  });

  test("one long before the others, which have been restarted since, waits as well", () => {
    a.lostPower(3, [a, new Node("198.51.100.24"), new Node("198.51.100.25")]);
    for (const node of [b, c]) node.lostPower(7, [b, c]);
    assert.deepEqual(waiting(), [true, false, false]);
  });

  test("one waits for those with whom it wrote, as they may have gone on without it", () => {
    a.lostPower(3, [a, b, c]);
    b.lostPower(4, [b, c]);
    rmSync(c.root, { recursive: true });
    assert.equal(a.waits(), true);
    rmSync(b.root, { recursive: true });
    assert.equal(a.waits(), true);
  });
});

describe("nodes that lost their power, of which one stays away", () => {
  const WRITES = "var/lib/galera-status/writes";
  /** @param writer which of the two that are back */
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
    test(`with ${seqnos.join(" and ")} and the writer among them, the one with the most founds the cluster anew`, () => {
      const nodes = back([...seqnos], writer);
      assert.match(nodes[1 - founder]!.goesOn(), new RegExp(`${nodes[founder].address} is to start the cluster`));
      if (writer !== founder) {
        assert.notEqual(nodes[founder].goesOn(), "founds", "not while the other might go on with the one that is away");
        nodes[founder].put("run/ha-cluster-founds", "");
        assert.equal(nodes[writer].waits(), true);
        assert.ok(!existsSync(join(nodes[writer].root, WRITES)));
        // What it was told a moment before.
        nodes[founder].put(WRITES, "");
      }
      assert.equal(nodes[founder].goesOn(), "founds");
      assert.equal(readFileSync(join(nodes[founder].root, "run/ha-cluster-founded-at"), "utf8"), "100\n");
    });

  test("without the writer they wait, and say how an operator gives up what it alone had", () => {
    for (const node of back([100, 99]))
      assert.match(node.goesOn(), /none of those that are back is known to have been the writer.*recover -- database/);
  });

  test("one alone goes on by nobody's word, nor with one that had left before", () => {
    const [b, c] = back([100, 99], 0);
    c.lostPower(3, [b, c]);
    assert.match(b.goesOn(), /no more than half of the 3 that wrote together are back/);
    rmSync(c.root, { recursive: true });
    assert.match(b.goesOn(), /no more than half of the 3/);
  });

  test("half of them are not enough", () => {
    const [b, c] = back([100, 99], 0);
    b.lostPower(5, [b, c]);
    rmSync(c.root, { recursive: true });
    assert.match(b.goesOn(), /no more than half of the 2/);
  });

  test("nobody founds while the other can't say what it has", () => {
    const [b, c] = back([100, 99], 0);
    c.remove("run/ha-cluster-position");
    assert.match(b.goesOn(), /whoever has the most is to start/);
  });

  test("one that comes back while another founds waits, and is then asked what it has", () => {
    const [b, c] = back([100, 99], 0);
    assert.equal(b.goesOn(), "founds");
    const a = new Node(NODES[0]);
    assert.equal(a.lostPower(4, [a, b, c], 0, 105).waits(), true);
    b.runs(200);
    assert.match(a.start(), /was started anew, and has not noted from which transaction on/);
    b.put("var/lib/mysql/ha_cluster/founded_100_1.frm", "");
    b.remove("run/ha-cluster-founded-at");
    assert.match(a.start(), /it has transactions up to 105, and the cluster that runs has others from 101 on/);
  });

  test("nobody founds when the missing one answers at the last moment", () => {
    const [b, c] = back([100, 99], 0);
    const a = new Node(NODES[0]);
    a.lostPower(4, [a, b, c]);
    b.put(
      "bin/ask.sh",
      `#!/bin/sh\n[ -e $ROOT/run/ha-cluster-founds ] && touch $ROOT/seen\n[ "$2" != ${a.address} ] || [ -e $ROOT/seen ] || exit 1\n${PROGRAMS["ask.sh"]}\n`,
    );
    assert.equal(b.goesOn(), "", "starts as one of all");
    assert.ok(existsSync(join(b.root, "seen")) && existsSync(join(b.root, "var/lib/mysql/gvwstate.dat")));
  });
});

describe("MariaDB that died in the midst of an ALTER TABLE", () => {
  const ALTER = /MariaDB ended here in the midst of an ALTER TABLE/;
  let died: Node, other: Node, fresh: Node;
  beforeEach(() => {
    [died, other, fresh] = [new Node(NODES[0]).stopped(100), new Node(NODES[1]).stopped(90), new Node(NODES[2])];
    assert.equal(died.start(), "starts");
    died.died(105);
  });

  test("founds no cluster, by itself or by hand, and says what it has", () => {
    for (const founds of [false, true]) {
      const said = died.start({ founds });
      assert.match(said, ALTER);
      assert.match(said, new RegExp(`21 \\(this node\\) has ${UUID}:105, and Galera does not vouch for it$`, "m"));
      assert.match(said, new RegExp(`22 has ${UUID}:90$`, "m"));
    }
    assert.match(died.decides(), /^wait:/);
  });

  test("is not taken for empty by others", () => {
    died.start();
    fresh.put("var/lib/ha-cluster/may-found", "");
    assert.match(fresh.decides(), new RegExp(`^wait: .* has no data, and ${NODES[0]} ${NODES[1]} has`));
    assert.match(other.decides(), new RegExp(`^wait: .* ${NODES[0]} has more of the same data`));
  });

  test("joins a cluster that has as much, and none that has less", () => {
    other.runs(104);
    assert.match(died.start(), /it has transactions up to 105, and the cluster that runs only up to 104/);
    other.runs(105);
    assert.equal(died.start(), "starts");
  });

  test("has nothing where it died while all data came from another node", () => {
    died.remove("var/lib/ha-cluster/galera-whole");
    assert.match(died.decides(), /^wait: .* it has no data, and/);
    other.runs(50);
    assert.equal(died.start(), "starts");
  });
});

test("a node takes no data that a newer MariaDB has upgraded", () => {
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
  assert.match(startOf("10.11"), /10\.11 is not started: all other nodes have a newer one/);
  assert.equal(startOf("11.8"), "MYSQLD_OPTS=--wsrep-sst-donor=third\n");
  for (const each of [second, third]) each.stopped(90);
  assert.equal(startOf("10.11"), "starts", "where no cluster runs without it");
});
