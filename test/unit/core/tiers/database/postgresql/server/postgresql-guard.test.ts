import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { readNodeFiles } from "../../../../../../../core/push/readNodeFiles.ts";
import { temporaryFolder } from "../../../../../../support/folder.ts";

/** Replaces what would query or change the server. It runs after the scripts that the guard sources. */
const STUBS = `
pg_id() { echo "$DATA_ID"; }
etcd_read_key() { echo "$ETCD_ID"; }
pg_is_stopped_for_upgrade() { [ -n "$IS_STOPPED" ]; }
pg_fact() { :; }
pg_bin_dir() { :; }
pg_write_config() { :; }
ln() { :; }
PG_BOOTSTRAP_PERMIT=$HERE/$PERMIT
`;

test("Patroni starts without data only if it may bootstrap, or has a cluster to copy", (t) => {
  const folder = temporaryFolder();
  t.after(() => folder.remove());
  const scripts = { ...readNodeFiles().scripts, "postgresql-defaults.sh": "#!/bin/sh\n", permit: "" };
  for (const [name, text] of Object.entries(scripts)) writeFileSync(join(folder.path, name), text, { mode: 0o755 });
  appendFileSync(join(folder.path, "postgresql-config.sh"), STUBS);
  const starts = (facts: Record<string, string>): boolean => {
    const env = { PATH: process.env.PATH, DATA_ID: "", ETCD_ID: "", IS_STOPPED: "", PERMIT: "missing", ...facts };
    return spawnSync(join(folder.path, "postgresql-guard.sh"), { env }).status === 0;
  };
  assert.deepEqual(
    [starts({ DATA_ID: "7" }), starts({ ETCD_ID: "7" }), starts({ PERMIT: "permit" })],
    [true, true, true],
  );
  assert.deepEqual([starts({}), starts({ DATA_ID: "7", IS_STOPPED: "yes" })], [false, false]);
});
