import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { computeClusterChange } from "../../../../core/diff/change.ts";
import { deployedLayout } from "../../../../core/diff/deployedLayout.ts";
import { renderConfigTextByServer } from "../../../../core/diff/files.ts";
import { summarizeDiff } from "../../../../core/diff/summarizeDiff.ts";
import { validate } from "../../../../core/config/validate.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { dualStack, ipv4Only, type RawStack, specOf } from "../../../support/specs.ts";
import { stateOf, withServedSite } from "../../../support/state.ts";
import { SAMPLES } from "../../../support/samples.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import type { StateResource } from "../../../../core/state/resources.ts";
import { changedFiles } from "../../../../core/push/render/bundle.ts";
import { mapValues } from "../../../../core/base/collections.ts";

const RISK = { acceptedBy: "J. Doe", on: "2026-11-22" };

function summarizeStackChange(
  now: RawStack,
  before: RawStack = dualStack(),
  state: (all: StateResource[]) => StateResource[] = (all) => all,
): string[] {
  const standing = withServedSite(
    parseDeployedState(state(stateOf(createPlan(specOf(before))))),
    createPlan(specOf(before)),
  );
  const planned = createPlan(validate(now, "dev", deployedLayout(standing)).spec!);
  return summarizeDiff(computeClusterChange(planned, standing), standing, renderConfigTextByServer(planned, SAMPLES));
}

describe("the change summary", () => {
  test("is empty if nothing changes", () => assert.deepEqual(summarizeStackChange(dualStack()), []));

  test("a changed sample application restarts only runtimes that cannot reload", () => {
    const older = (all: StateResource[]) =>
      JSON.parse(
        JSON.stringify(all).replaceAll(/(releases\/sample\/\S+ 0644 root:root\\n)/g, "$1older\\n"),
      ) as StateResource[];
    const of = (runtime: string): string => {
      const raw = dualStack({ appServers: { app: { runtime } } });
      return summarizeStackChange(raw, raw, older).join("\n");
    };
    assert.match(of("php"), /app-dc1-1: .* the application restarts/);
    assert.match(of("python"), /app-dc1-1: .* nothing stops/);
  });

  test("adding an operator's SSH key updates every server and stops nothing", () => {
    const key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f";
    const lines = summarizeStackChange(dualStack({ ssh: { authorizedKeys: { ann: key } } }));
    assert.equal(
      lines[0],
      "dc1  app-dc1-1: authorized_keys.debian, sshd_config.d/10-ha-cluster.conf changed; nothing stops",
    );
    assert.equal(lines.length, 10);
    for (const line of lines.slice(0, -1)) assert.match(line, /; nothing stops$/);
  });

  test("exposing metrics updates only the load balancers", () => {
    const lines = summarizeStackChange(dualStack({ monitoring: { from: ["203.0.113.9"] } }));
    assert.equal(
      lines[0],
      "dc1  lb-dc1: listeners, haproxy.cfg, nftables.conf changed; if active, it hands over the VIPs and drains first",
    );
    assert.deepEqual([lines.length, lines.at(-1)], [4, "customers: no impact"]);
  });

  test("a firewall change stops nothing", () => {
    const lines = summarizeStackChange(dualStack({ ssh: { allowedFrom: ["203.0.113.0/24"] } }));
    assert.equal(lines[0], "dc1  lb-dc1: nftables.conf changed; nothing stops");
  });

  test("a first deployment lists the servers as created", () => {
    const lines = summarizeStackChange(dualStack(), dualStack(), () => []);
    assert.deepEqual(lines.slice(0, 3), ["dc1  app-dc1-1: created", "     db-dc1: created", "     lb-dc1: created"]);
    assert.equal(lines.at(-1), "customers: no impact, because the cluster is new");
  });

  test("enabling IPv6 updates only the load balancers", () => {
    const lines = summarizeStackChange(dualStack(), ipv4Only());
    assert.match(lines[0]!, /^dc1 {2}lb-dc1: .* changed; if active, it hands over the VIPs and drains first$/);
    assert.equal(lines.length, 4);
    assert.equal(lines.at(-1), "customers: no impact");
  });

  test("a two-step change shows its transitional configuration", () => {
    const lines = summarizeStackChange(
      dualStack({ database: { port: 3307 }, vrrp: { routerIds: { ipv4: 61, ipv6: 62, internal: 63 } } }),
    );
    assert.deepEqual(lines.slice(0, 2), [
      "dc1  app-dc1-1: app.env changed; the application restarts",
      "     lb-dc1: checker, listeners, probes and 4 more changed; if active, it hands over the VIPs and drains first; updated in two steps (transitional configuration: the database also at 198.51.100.1:3306, INTERN as before)",
    ]);
    assert.equal(lines.length, 7);
    assert.equal(
      lines.at(-1),
      "customers: servers are briefly unavailable one at a time, while the others keep serving",
    );
  });

  test("a changed number of processes restarts the application", () => {
    const more = dualStack({ appServers: { app: { processes: 8 } } });
    const lines = summarizeStackChange(more);
    assert.match(lines[0]!, /^dc1 {2}app-dc1-1: .*gunicorn\.conf\.py.*; the application restarts$/);
  });

  test("reverting an interrupted change lists the servers whose files may differ from the state", () => {
    const pushed = (all: StateResource[]): StateResource[] => {
      const before = createPlan(specOf(dualStack()));
      const planned = createPlan(specOf(dualStack({ database: { port: 3307 } })));
      const moves = computeClusterChange(planned, parseDeployedState(all)).transitions;
      assert.deepEqual(Object.keys(moves).length, before.loadBalancers.length + before.appServers.length);
      const urn = all
        .find((each) => each.urn.endsWith("::lb-dc3-config"))!
        .urn.replace("lb-dc3-config", "lb-dc3-between");
      const stdin = renderConfigTextByServer(before, SAMPLES)["lb-dc3"]!;
      return [
        ...all,
        { urn, type: "command:remote:Command", inputs: { create: `push # ${moves["lb-dc3"]!.label}`, stdin } },
      ];
    };
    assert.deepEqual(summarizeStackChange(dualStack(), dualStack(), pushed), [
      "dc3  lb-dc3: its files are pushed again to finish an interrupted change (the database also at 198.51.100.1:3306); if active, it hands over the VIPs and drains first",
      "customers: no impact",
    ]);
  });

  test("a missing port is listed with the repair command", () => {
    const without = (all: StateResource[]): StateResource[] =>
      all.filter(({ urn }) => !urn.endsWith("Port::db-dc2-internal"));
    assert.deepEqual(summarizeStackChange(dualStack(), dualStack(), without), [
      "dc2  db-dc2: its internal port is recreated; the server is disconnected from that network until `ha-cluster verify --repair` attaches the port",
      "customers: no impact",
    ]);
  });

  test("a flavor change shows which server is stopped", () => {
    assert.deepEqual(
      summarizeStackChange(dualStack({ database: { flavor: { dc1: "m1.small", dc2: "m1.medium", dc3: "m1.small" } } })),
      [
        "dc2  db-dc2: STOPPED and started again, m1.small → m1.medium; one server at a time",
        "customers: servers are briefly unavailable one at a time, while the others keep serving",
      ],
    );
  });

  test("removing a datacenter warns that its copy of the data is deleted", () => {
    const lines = summarizeStackChange(
      dualStack({ datacenters: { dc1: {}, dc3: {} }, quorumRisk: RISK, mayDelete: ["db-dc2"] }),
    );
    assert.ok(lines.some((line) => line.endsWith("db-dc2: DELETED at the end, with its copy of the data")));
    assert.ok(lines.some((line) => line.endsWith("lb-dc2: DELETED at the end")));
    assert.ok(
      lines.some((line) => /db-dc1: galera, \S+at-once\.cnf, nftables\.conf, \S+ changed; nothing stops$/.test(line)),
      lines.join("\n"),
    );
  });

  test("a changed variable offers a rebuild, if the group builds", () => {
    const summarize = (keys: RawStack): string => {
      const stack = (BANNER: string) =>
        dualStack({ appServers: { app: { release: "shop", environment: { BANNER }, ...keys } } });
      return summarizeStackChange(stack("blue"), stack("red")).join("\n");
    };
    assert.match(summarize({ build: "make" }), /environment changed; .*run `ha-cluster rebuild`/);
    assert.doesNotMatch(summarize({}), /rebuild/);
  });

  test("adding a server updates its peers without customer impact", () => {
    const lines = summarizeStackChange(
      dualStack({ appServers: { app: { perDatacenter: { dc1: 1, dc2: 2, dc3: 1 } } } }),
    );
    assert.ok(
      lines.includes(
        "dc2  app-dc2-1: database-share, neighbours, nftables.conf changed; nothing stops, unless its number of workers changes",
      ),
    );
    assert.ok(lines.includes("     app-dc2-2: created"));
    assert.equal(lines.at(-1), "customers: no impact");
  });
});

test("changedFiles lists the files that differ between two bundles", () => {
  const before = "==> /a 0644 root:root\n1\n==> /b 0644 root:root\n2\n==> end\n";
  const after = "==> /a 0644 root:root\n1\n==> /b 0600 root:root\n2\n==> /c 0644 root:root\n==> end\n";
  assert.deepEqual(changedFiles(before, after), ["/b", "/c"]);
  assert.deepEqual(changedFiles(after, after), []);
});

describe("the decommission step", () => {
  const resized = dualStack({ database: { flavor: { dc1: "m1.small", dc2: "m1.medium", dc3: "m1.small" } } });
  const said = (why: string) => (all: StateResource[]) => [
    ...all,
    {
      urn: "urn:pulumi:dev::ha-cluster::x$command:remote:Command::db-dc2-farewell",
      type: "command:remote:Command",
      inputs: { create: `sudo -n timeout -k 10 300 /opt/ha-cluster/farewell.sh database # ${why}` },
    },
  ];
  const decommissionReasons = (
    now: RawStack,
    state: (all: StateResource[]) => StateResource[] = (all) => all,
  ): Record<string, string> => {
    const standing = parseDeployedState(state(stateOf(createPlan(specOf(dualStack())))));
    return mapValues(computeClusterChange(createPlan(specOf(now)), standing).decommissions, ({ label }) => label);
  };

  test("runs only on servers that will be stopped", () => {
    assert.deepEqual(decommissionReasons(resized), { "db-dc2": "m1.small to m1.medium" });
    assert.deepEqual(decommissionReasons(dualStack()), {});
  });

  test("keeps its trigger afterwards, so that it does not run again", () => {
    assert.deepEqual(decommissionReasons(dualStack(), said("m1.large to m1.small")), {
      "db-dc2": "m1.large to m1.small",
    });
  });

  test("runs on a removed server, and again if the removal is canceled and later repeated", () => {
    const two = dualStack({ datacenters: { dc1: {}, dc3: {} }, quorumRisk: RISK });
    assert.equal(decommissionReasons(two)["db-dc2"], "leaves");
    assert.deepEqual(decommissionReasons(dualStack(), said("leaves")), { "db-dc2": "leaves" });
    assert.equal(decommissionReasons(two, said("leaves"))["db-dc2"], "leaves, again");
  });

  test("is not repeated on a decommissioned server once a peer's firewall may block it", () => {
    const two = createPlan(specOf(dualStack({ datacenters: { dc1: {}, dc3: { slot: 3 } }, quorumRisk: RISK })));
    const pushed = (id: string, inputs: object) => (each: StateResource) =>
      each.urn.endsWith(`::${id}-config`) ? { ...each, inputs: { ...each.inputs, ...inputs } } : each;
    const forgets = (id: string) => pushed(id, { stdin: renderConfigTextByServer(two, SAMPLES)[id] });
    const next = (state: StateResource[]): unknown[] => {
      const { isDue, label } = computeClusterChange(two, parseDeployedState(state)).decommissions["db-dc2"]!;
      return [isDue, label];
    };
    const built = stateOf(createPlan(specOf(dualStack())));
    const left = said("leaves")(built);
    assert.deepEqual(next(left.map(forgets("db-dc3"))), [false, "leaves"]);
    assert.deepEqual(next(left.map(forgets("lb-dc3"))), [true, "leaves, again"]);
    assert.deepEqual(next(built.map(forgets("db-dc3"))), [true, "leaves"]);
    const served = pushed("db-dc2", { create: "push # after: leaves" });
    assert.deepEqual(next(left.map(forgets("db-dc3")).map(served)), [true, "leaves, again"]);
  });

  test("runs again when a resize is retried", () => {
    const once = said("m1.small to m1.medium");
    assert.deepEqual(decommissionReasons(resized, once), { "db-dc2": "m1.small to m1.medium, again" });
    assert.deepEqual(decommissionReasons(resized, said("m1.small to m1.medium, again")), {
      "db-dc2": "m1.small to m1.medium",
    });
  });
});

test("says that a group's only server is down while it restarts", () => {
  const stack = (environment: object) => dualStack({ appServers: { app: { perDatacenter: { dc2: 1 }, environment } } });
  const summary = summarizeStackChange(stack({ A: "2" }), stack({ A: "1" })).join("\n");
  assert.match(summary, /^customers: app-dc2-1 is the only server of its group, so its application is DOWN/m);
  assert.doesNotMatch(summary, /keep serving/);
});
