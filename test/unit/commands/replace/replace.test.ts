import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { type Finding, PULUMI_STATE_FINDING_SUBJECT } from "../../../../commands/verify/finding.ts";
import { findReplacementTarget, checkReplacementSafety } from "../../../../commands/replace/replace.ts";
import type { ClusterObservations, VerifyResult } from "../../../../commands/verify/verify.ts";
import { createDeployedCluster, createHealthyObservations } from "../verify/fixtures/cluster.ts";

const CLUSTER = createDeployedCluster();

function createVerifyResult(
  findings: Partial<Finding>[] = [],
  change: (seen: ClusterObservations) => void = () => undefined,
): VerifyResult {
  const observations = createHealthyObservations(CLUSTER);
  change(observations);
  const severity = "drift" as const;
  return { deployed: CLUSTER, observations, findings: findings.map((each) => ({ severity, ...each }) as Finding) };
}

function getRefusal(name: string, ...of: Parameters<typeof createVerifyResult>): string | undefined {
  return checkReplacementSafety(findReplacementTarget(name, CLUSTER), createVerifyResult(...of));
}

function markUnsynced(...names: string[]): (seen: ClusterObservations) => void {
  return (seen) => {
    for (const { machine, facts } of seen.inspections) {
      if (names.includes(machine.name))
        facts.database.set("wsrep_local_state_comment", "Joining: receiving State Transfer");
    }
  };
}

function markUnreachable(...names: string[]): (seen: ClusterObservations) => void {
  return (seen) => (seen.inspections = seen.inspections.filter(({ machine }) => !names.includes(machine.name)));
}

describe("ha-cluster replace", () => {
  test("finds a server by name or ID, and rejects unknown names", () => {
    assert.equal(findReplacementTarget("lb-dc1", CLUSTER), findReplacementTarget("dev-lb-dc1", CLUSTER));
    assert.throws(
      () => findReplacementTarget("lb-dc9", CLUSTER),
      /Unknown server lb-dc9\. The servers are: dev-app-dc1-1, /,
    );
  });

  test("rejects an existing host and a server that is missing from the state", () => {
    const changed = (more: object) => ({
      ...CLUSTER,
      machines: CLUSTER.machines.map((each) => (each.id === "lb-dc1" ? { ...each, ...more } : each)),
    });
    assert.throws(
      () => findReplacementTarget("lb-dc1", changed({ server: undefined })),
      /not in the Pulumi state\. Run pulumi up/,
    );
    assert.throws(
      () => findReplacementTarget("lb-dc1", changed({ isCloudServer: false, server: undefined })),
      /is an existing host/,
    );
  });

  test("is allowed if the other servers are healthy, however broken the target is", () => {
    for (const { name } of CLUSTER.machines) {
      const broken = [{ check: "reachability", where: name, what: "SSH" } as const];
      assert.equal(getRefusal(name, broken, markUnreachable(name)), undefined, name);
      assert.equal(getRefusal(name), undefined, name);
    }
  });

  test("is refused if one of two databases runs but cannot be decommissioned, because the other would lose quorum", () => {
    const two = { ...CLUSTER, machines: CLUSTER.machines.filter(({ id }) => id !== "db-dc3") };
    const told = (size: string, ...away: string[]): string | undefined => {
      const of = createVerifyResult([], markUnreachable("dev-db-dc3", ...away));
      for (const { facts } of of.observations.inspections)
        if (facts.database.size > 0) facts.database.set("wsrep_cluster_size", size);
      return checkReplacementSafety(findReplacementTarget("db-dc1", two), { ...of, deployed: two });
    };
    assert.match(told("2", "dev-db-dc1")!, /dev-db-dc2 would lose quorum/);
    assert.deepEqual([told("1", "dev-db-dc1"), told("2")], [undefined, undefined]);
  });

  test("is refused if restoring a lost port would save the server's disk", () => {
    const port = { check: "cloud", where: "dev-db-dc1", what: "port dev-db-dc1-internal", found: "missing" } as const;
    const lost = [{ ...port, repair: { kind: "attach", needsNewPort: true } } as const];
    assert.equal(
      getRefusal("db-dc1", lost, markUnreachable("dev-db-dc1")),
      "port dev-db-dc1-internal of dev-db-dc1 is missing. To restore the port without replacing the server, run: ha-cluster verify --repair. If that fails because the hypervisor is down, use --skip-decommission",
    );
    assert.equal(
      checkReplacementSafety(
        findReplacementTarget("db-dc1", CLUSTER),
        createVerifyResult(lost, markUnreachable("dev-db-dc1")),
        {
          skipDecommission: true,
        },
      ),
      undefined,
    );
    assert.equal(getRefusal("db-dc2", lost), undefined);
  });

  test("is refused for a database while another one is unsynced or unreachable", () => {
    assert.match(getRefusal("db-dc1", [], markUnsynced("dev-db-dc2"))!, /^dev-db-dc2 is not synced\. Fix that first/);
    assert.match(getRefusal("db-dc1", [], markUnreachable("dev-db-dc3"))!, /^dev-db-dc3 is not synced/);
    assert.equal(getRefusal("db-dc1", [], markUnsynced("dev-db-dc1")), undefined);
    assert.match(
      getRefusal("db-dc1", [], markUnsynced("dev-db-dc2", "dev-db-dc3"))!,
      /no database is synced\. .*`ha-cluster recover database`/,
    );
  });

  test("is refused for an unreachable database that may still be a member while another one is down", () => {
    const two = (size: number) => (seen: ClusterObservations) => {
      markUnreachable("dev-db-dc2", "dev-db-dc3")(seen);
      for (const { facts } of seen.inspections) facts.database.set("wsrep_cluster_size", `${size}`);
    };
    assert.match(
      getRefusal("db-dc2", [], two(2))!,
      /^dev-db-dc2 is unreachable, .* whether that member is dev-db-dc3, .*--skip-decommission$/,
    );
    assert.equal(
      checkReplacementSafety(findReplacementTarget("db-dc2", CLUSTER), createVerifyResult([], two(2)), {
        skipDecommission: true,
      }),
      undefined,
    );
    assert.equal(getRefusal("db-dc2", [], two(1)), undefined, "both are lost");
  });

  test("is refused for a database during a split brain", () => {
    const apart = (seen: ClusterObservations): void => {
      for (const { machine, facts } of seen.inspections)
        if (machine.name === "dev-db-dc2") facts.database.set("wsrep_cluster_state_uuid", "another");
    };
    assert.match(getRefusal("db-dc1", [], apart)!, /the databases are in 2 clusters/);
    assert.equal(getRefusal("db-dc2", [], apart), undefined, "the diverged node itself may be replaced");
  });

  test("is refused for the last healthy server of its kind", () => {
    const away = (...names: string[]) =>
      names.map((where) => ({ check: "daemons", where, what: "haproxy.service" }) as const);
    assert.equal(getRefusal("lb-dc1", away("dev-lb-dc2")), undefined);
    assert.match(getRefusal("lb-dc1", away("dev-lb-dc2", "dev-lb-dc3"))!, /^no other load balancer is healthy/);
    assert.match(
      getRefusal("lb-dc1", [], markUnreachable("dev-lb-dc2", "dev-lb-dc3"))!,
      /^no other load balancer is healthy/,
    );
    assert.match(
      getRefusal("lb-dc1", away("dev-lb-dc2"), markUnreachable("dev-lb-dc3"))!,
      /^no other load balancer is healthy.*\n +dev-lb-dc2: haproxy.service: .*\n +dev-lb-dc3: could not be inspected$/,
    );
    assert.match(
      getRefusal("app-dc1-1", away("dev-app-dc2-1", "dev-app-dc3-1"))!,
      /^no other server of its group is healthy/,
    );
    const warned = [{ check: "daemons", where: "dev-lb-dc2", severity: "warning" }] as const;
    assert.equal(
      getRefusal("lb-dc1", [...warned, ...away("dev-lb-dc3")]),
      undefined,
      "a warning does not make a server unhealthy",
    );
    const edited = [{ check: "files", where: "dev-lb-dc2" }] as const;
    assert.equal(
      getRefusal("lb-dc1", [...edited, ...away("dev-lb-dc3")]),
      undefined,
      "an edited file does not make a server unhealthy",
    );
  });

  test("does not count servers as healthy if they get no requests or were never configured", () => {
    const down =
      (...names: string[]) =>
      (seen: ClusterObservations): void => {
        const found = names.map((server) => ({ backend: "web", server, status: "DOWN" }));
        for (const { machine, facts } of seen.inspections)
          if (machine.role === "load-balancer") facts.backends.push(...found);
      };
    assert.equal(getRefusal("app-dc1-1", [], down("dev-app-dc2-1")), undefined);
    assert.match(
      getRefusal("app-dc1-1", [], down("dev-app-dc2-1", "dev-app-dc3-1"))!,
      /^no other server of its group is healthy/,
    );
    const unfinished = {
      ...CLUSTER,
      machines: CLUSTER.machines.map((each) =>
        /^app-dc[23]/.test(each.id) ? { ...each, commands: { ...each.commands, config: undefined } } : each,
      ),
    };
    assert.match(
      checkReplacementSafety(findReplacementTarget("app-dc1-1", unfinished), {
        ...createVerifyResult(),
        deployed: unfinished,
      })!,
      /^no other server of its group is healthy/,
    );
  });

  test("is refused for a database while another one is recreated but has no data, unless the target is lost", () => {
    const withRecreatedDatabase = {
      ...CLUSTER,
      machines: CLUSTER.machines.map((each) =>
        each.id === "db-dc1" ? { ...each, commands: { ...each.commands, config: undefined } } : each,
      ),
    };
    const of = (skipDecommission: boolean): string | undefined =>
      checkReplacementSafety(
        findReplacementTarget("db-dc2", withRecreatedDatabase),
        { ...createVerifyResult([], markUnreachable("dev-db-dc2")), deployed: withRecreatedDatabase },
        { skipDecommission },
      );
    assert.match(of(false)!, /^dev-db-dc1 was recreated but is not configured yet/);
    assert.equal(of(true), undefined);
  });

  test("is refused while the stack is locked", () => {
    const said = "the stack is currently locked by 1 lock(s): created by ann@admin1 (pid 7) at 2026-12-22T03:04:05Z";
    const locked = getRefusal("lb-dc1", [], (seen) => (seen.drift = new Error(said)));
    assert.match(locked!, /^the stack has been locked by ann on admin1 since 2026-12-22T03:04:05Z/);
  });

  test("is refused for a server whose jump host is unreachable", () => {
    for (const id of ["db-dc2", "app-dc2-1"]) {
      assert.match(
        getRefusal(id, [], markUnreachable("dev-lb-dc2"))!,
        new RegExp(`^dev-lb-dc2, the jump host for dev-${id}, is unreachable`),
      );
      assert.equal(getRefusal(id, [], markUnreachable("dev-lb-dc1")), undefined);
    }
  });

  test("does not count a server of another group as a substitute", () => {
    const groups = {
      ...CLUSTER,
      machines: CLUSTER.machines.map((each) => {
        const id = each.id.replace(/^app-(dc[23])/, "app-two-$1");
        return { ...each, id };
      }),
    };
    const target = findReplacementTarget("app-dc1-1", groups);
    assert.match(
      checkReplacementSafety(target, { ...createVerifyResult(), deployed: groups })!,
      /is the only server of its group.* drain --force dev-app-dc1-1$/,
    );
  });

  test("is refused if the stack file has changed, unless it completes an interrupted run", () => {
    const ahead = { check: "stack", found: "2 resources would change", severity: "warning" } as const;
    assert.match(getRefusal("lb-dc1", [ahead])!, /^the stack file or the program has changed/);
    const cut = { ...CLUSTER, last: { number: 7, by: { who: "ann@admin1", at: "" }, ended: false } };
    const whileCut = (finding: Partial<Finding>) =>
      checkReplacementSafety(findReplacementTarget("lb-dc1", cut), { ...createVerifyResult([finding]), deployed: cut });
    assert.equal(whileCut(ahead), undefined);
    assert.match(whileCut({ ...ahead, what: PULUMI_STATE_FINDING_SUBJECT, severity: "drift" })!, /^run .* first: /);
    assert.match(whileCut({ ...ahead, severity: "unknown" })!, /cannot compare the stack file/);
  });
});
