import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { readNodeFiles } from "../../../../../../core/push/readNodeFiles.ts";
import { galera } from "../../../../../../core/tiers/database/galera/galera.ts";

const { scripts } = readNodeFiles();
const SHELL = /^GALERA_SYNCED=.*\n.*/m.exec(scripts["galera-history.sh"]!)![0];
const PERL = `${/^sub lacks \{[^]*?^\}/m.exec(scripts["galera-watch.pl"]!)![0]} sub hangs { 0 }
($SYNCED, @$said{qw(local_state_comment ready cluster_status)}) = @ARGV; exit(lacks() ne "")`;

const STATES = ["Initialized", "Joining", "Donor/Desynced", "Joined", "Synced"];

test("the push, the health check and verify agree on which nodes are synced", () => {
  for (const comment of STATES)
    for (const ready of ["ON", "OFF"])
      for (const component of ["Primary", "non-Primary", "Disconnected"]) {
        const words = [comment, ready, component];
        const said = { wsrep_local_state_comment: comment, wsrep_ready: ready, wsrep_cluster_status: component };
        const verdicts = [
          spawnSync("sh", ["-c", `${SHELL}; galera_is_synced "$@"`, "sh", ...words]).status === 0,
          spawnSync("sh", ["-c", `${SHELL}; perl -e "$0" "$GALERA_SYNCED" "$@"`, PERL, ...words]).status === 0,
          galera.parseStatus(new Map(Object.entries(said)))!.problems.length === 0,
        ];
        assert.deepEqual(verdicts, Array<boolean>(3).fill(words.join() === "Synced,ON,Primary"), words.join());
      }
});
