import assert from "node:assert/strict";
import { test } from "node:test";
import { describeStep } from "../harness/journey.ts";
import { componentProject as project } from "../harness/memberProject.ts";
import { addIpv6, postgresqlJourney, readUrls, runSql, withoutFailedWrites } from "./postgresqlJourney.ts";

describeStep(import.meta.filename, "a routed cluster that a user's program declares", postgresqlJourney, () => {
  test("IPv6 is added from a subnet pool without a failed request, and a second run changes nothing", async (t) => {
    await withoutFailedWrites(t, addIpv6);
    assert.match((await readUrls()).join(" "), /^http:\/\/203\.0\.113\.\d+\/ http:\/\/\[2001:db8:48:\S+$/);
    await project.stack.up(["--expect-no-changes"]);
  });

  test("`plan` and `ssh` work without a stack file that describes the cluster", async () => {
    await project.runCli("plan");
    assert.equal(await project.runCli("ssh", "witness-dc3", "uname", "-n"), "shop-witness-dc3\n");
  });

  test("`sql` and `export` reach the data", async () => {
    await runSql("CREATE TABLE notes AS SELECT 'from the operator' AS note");
    assert.match(await project.runCli("export", "--table", "notes", "-"), /^from the operator$/m);
    await runSql("DROP TABLE notes");
  });
});
