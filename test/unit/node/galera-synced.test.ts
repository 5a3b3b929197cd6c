import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { readNodeFiles } from "../../../node/files";
import { galera } from "../../../tiers/database/galera/galera";

const { scripts } = readNodeFiles();
const SHELL = `${/^galera_is_synced\(\).*/m.exec(scripts["galera-history.sh"]!)![0]}; galera_is_synced "$@"`;
const PERL = `${/^sub lacks \{[^]*?^\}/m.exec(scripts["galera-watch.pl"]!)![0]} sub hangs { 0 }
@$said{qw(local_state ready cluster_status)} = @ARGV; exit(lacks() ne "")`;

/** By wsrep_local_state. */
const STATES = ["Initialized", "Joining", "Donor/Desynced", "Joined", "Synced"];

test("pushes, load balancers and verify take the same nodes for synced", () => {
  for (const [state, comment] of STATES.entries())
    for (const ready of ["ON", "OFF"])
      for (const component of ["Primary", "non-Primary", "Disconnected"]) {
        const words = [`${state}`, ready, component];
        const said = { wsrep_local_state_comment: comment, wsrep_ready: ready, wsrep_cluster_status: component };
        const verdicts = [
          spawnSync("sh", ["-c", SHELL, "sh", ...words]).status === 0,
          spawnSync("perl", ["-e", PERL, ...words]).status === 0,
          galera.read(new Map(Object.entries(said)))!.lacks.length === 0,
        ];
        assert.deepEqual(verdicts, Array<boolean>(3).fill(words.join() === "4,ON,Primary"), words.join());
      }
});
