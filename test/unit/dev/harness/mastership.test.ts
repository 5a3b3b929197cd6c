import assert from "node:assert/strict";
import { test } from "node:test";
import { summarizeVrrpTransitions, parseVrrpTransitions } from "../../../../dev/harness/mastership.ts";

test("VRRP transitions are parsed only from the sync group lines that notify.sh logs", () => {
  const journal = `1763850001.500000 lb1 ha-cluster[7]: keepalived: GROUP VG_1 is now MASTER
1763850002.000000 lb1 ha-cluster[8]: relay: up
1763850003.250000 lb1 ha-cluster[9]: keepalived: GROUP VG_1 is now BACKUP
`;
  assert.deepEqual(parseVrrpTransitions("lb1", journal), [
    { at: 1763850001500, name: "lb1", state: "MASTER" },
    { at: 1763850003250, name: "lb1", state: "BACKUP" },
  ]);
});

test("the VRRP summary counts handovers and the time with two masters", () => {
  const transitions = [
    { at: 1000, name: "lb2", state: "MASTER" },
    { at: 1040, name: "lb1", state: "BACKUP" },
    { at: 5000, name: "lb2", state: "FAULT" },
    { at: 6000, name: "lb1", state: "MASTER" },
    { at: 7000, name: "lb3", state: "BACKUP" },
  ];
  const { handovers, splitBrainMs } = summarizeVrrpTransitions(transitions, "lb1");
  assert.deepEqual({ handovers, splitBrainMs }, { handovers: 2, splitBrainMs: 40 });
});
