import assert from "node:assert/strict";
import { test } from "node:test";
import {
  formatBackupsJson,
  formatReleasesJson,
  formatBackendStatusJson,
} from "../../../../commands/shared/jsonOutput.ts";
import { parseServerReleases } from "../../../../core/tiers/app/runningRelease.ts";
import type { RotationState } from "../../../../clients/ssh/balancers/rotationState.ts";

test("backup list --json has ISO times, no database for a store, and merged recovery windows", () => {
  const source = { cluster: "acme", data: "d1" };
  const backup = { ...source, id: "0123abcd", time: new Date(0), engine: "galera", why: "schedule", database: "app" };
  const chain = (from: number, until: number) => ({ ...source, base: "b", parts: [], from, until });
  const common = { id: "0123abcd", time: "1970-01-01T00:00:00.000Z", cluster: "acme", dataId: "d1" };
  const json = formatBackupsJson(
    [backup, { ...backup, engine: "redis" }, { ...backup, isPhysical: true }],
    [chain(60, 120), chain(121, 180)],
  );
  assert.deepEqual(JSON.parse(json), {
    version: 1,
    backups: [
      { ...common, engine: "galera", database: "app", method: "dump", reason: "schedule" },
      { ...common, engine: "redis", database: null, method: "dump", reason: "schedule" },
      { ...common, engine: "galera", database: null, method: "physical", reason: "schedule" },
    ],
    recoveryGaps: [],
    recoveryWindows: [
      { cluster: "acme", dataId: "d1", from: "1970-01-01T00:01:00.000Z", until: "1970-01-01T00:03:00.000Z" },
    ],
  });
});

test("release --json lists each server's releases and the unreachable servers", () => {
  const server = parseServerReleases("app1", "runs releases/b\nprevious releases/a\nhas b\nhas a\n");
  assert.deepEqual(JSON.parse(formatReleasesJson([server], ["app2: timeout"])), {
    version: 1,
    servers: [{ name: "app1", running: "b", previous: "a", inStackFile: null, installed: ["b", "a"] }],
    errors: ["app2: timeout"],
  });
});

test("server status --json shows only the named servers, including connections from before a reload", () => {
  const entry = { backend: "web", server: "app1", status: "DRAIN", open: 2, since: 5, check: "" };
  const state: RotationState = {
    backendServers: [entry, { ...entry, server: "app2", status: "UP" }],
    drained: [],
    oldProcessConnections: new Map([["app1", 1]]),
  };
  const states = new Map(Object.entries({ lb1: state, lb2: "timeout" }));
  assert.deepEqual(JSON.parse(formatBackendStatusJson(states, ["app1"])), {
    version: 1,
    servers: [
      {
        name: "app1",
        loadBalancers: [{ name: "lb1", drained: true, connections: 3, backends: [{ name: "web", status: "DRAIN" }] }],
      },
    ],
    errors: ["Cannot query lb2: timeout"],
  });
});
