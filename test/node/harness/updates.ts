import assert from "node:assert/strict";
import { test } from "node:test";
import { localRepositoryScript } from "../../../harness/packages";
import { lostWrites } from "../../monitors/writes";
import { assertDone } from "./databases";
import type { Machine } from "./machine";

interface Update {
  /** An engine or a store. */
  kind: string;
  role: "database" | "store";
  packages: string[];
  /** How often an update starts the units whose names begin so. */
  starts: Record<string, number>;
}

/** The test of a rolling upgrade by Debian's packages, whose maintainer scripts would restart the daemons. */
export function survivesUpdates(
  cluster: () => { servers: Machine[]; client: (script: string) => Promise<string>; writer: () => Promise<number> },
  { kind, role, packages, starts }: Update,
): void {
  async function inTurn(suffix: string): Promise<void> {
    for (const machine of cluster().servers) {
      await machine.output(localRepositoryScript(packages.map((name) => ({ package: name, suffix }))));
      const cursor = await machine.output("journalctl -q -n 0 --show-cursor | sed 's/.* //'");
      assert.match(assertDone(await machine.patch(role, "run", "never")).stdout, /updated[^]*serves again/);
      assert.equal(
        await machine.output(`dpkg-query -W ${packages.join(" ")} | grep -c ${suffix}`),
        `${packages.length}`,
      );
      const journal = await machine.output(`journalctl -q -o cat --after-cursor '${cursor}' _PID=1`);
      for (const [unit, times] of Object.entries(starts))
        assert.equal(journal.split(`Starting ${unit}`).length - 1, times, unit);
    }
  }

  test("all are updated in turn, and no package starts anything, three times", async (t) => {
    for (let round = 0; round < 3; round++) {
      await cluster().writer();
      assert.equal(await lostWrites(t, kind, cluster().client, () => inTurn(`+next${round}`)), 0);
    }
  });
}
