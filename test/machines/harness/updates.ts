import assert from "node:assert/strict";
import { test } from "node:test";
import { buildLocalAptRepositoryScript } from "../../../dev/harness/packages.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { assertDone } from "./databases.ts";
import type { Machine } from "./machine.ts";
import { FAULT_ROUNDS } from "../../support/faultRounds.ts";

interface PackageUpdateCase {
  /** An engine or a store. */
  kind: string;
  role: "database" | "store";
  packages: string[];
  /** The expected number of starts during an update, by unit name prefix. */
  starts: Record<string, number>;
}

/** Declares the test of a rolling update of Debian packages, whose maintainer scripts try to restart the daemons. */
export function testRollingUpdates(
  cluster: () => {
    servers: Machine[];
    runAsClient: (script: string) => Promise<string>;
    waitForWriter: () => Promise<number>;
  },
  { kind, role, packages, starts }: PackageUpdateCase,
): void {
  async function updateEachServer(suffix: string): Promise<void> {
    for (const machine of cluster().servers) {
      await machine.output(buildLocalAptRepositoryScript(packages.map((name) => ({ package: name, suffix }))));
      const cursor = await machine.output("journalctl -q -n 0 --show-cursor | sed 's/.* //'");
      assert.match(assertDone(await machine.patch(role, "run", "never")).stdout, /updated[^]*back in service/);
      assert.equal(
        await machine.output(`dpkg-query -W ${packages.join(" ")} | grep -c ${suffix}`),
        `${packages.length}`,
      );
      const journal = await machine.output(`journalctl -q -o cat --after-cursor '${cursor}' _PID=1`);
      for (const [unit, times] of Object.entries(starts))
        assert.equal(journal.split(`Starting ${unit}`).length - 1, times, unit);
    }
  }

  test("a rolling package update loses no write, and maintainer scripts start no daemon", async (t) => {
    for (let round = 0; round < FAULT_ROUNDS; round++) {
      await cluster().waitForWriter();
      assert.equal(await countLostWrites(t, kind, cluster().runAsClient, () => updateEachServer(`+next${round}`)), 0);
    }
  });
}
