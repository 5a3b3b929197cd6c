import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { type ExecResult } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { type ClusterOutputs, Fleet } from "../../../clients/ssh/fleet.ts";
import { recoverRun, interruptUp } from "../harness/interruptRun.ts";
import { describeStep, openJourneyStack } from "../harness/journey.ts";
import { INTERNAL_VIP, cluster, lab } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { WRITE_TRAFFIC, galeraJourney } from "./galeraJourney.ts";
/** SSH's errors for an unknown host key and for a rejected client key. */
const REFUSED = /Host key verification failed|Permission denied \(publickey/;

/** Reads an application server's database login, as a `[client]` section of my.cnf. */
const login = (server: string): Promise<string> =>
  lab.sshOrThrow(
    server,
    "sed -n 's/^DATABASE_PASSWORD=/[client]\\nuser=app\\npassword=/p' /etc/ha-cluster/secrets/app.env",
  );

async function isLoginAccepted(options: string): Promise<boolean> {
  const client = `mariadb --defaults-extra-file=/dev/stdin -h ${INTERNAL_VIP} -N app -e 'SELECT 1'`;
  return (await lab.sshWithInput("test-db-dc1", client, `${options}\n`)).code === 0;
}

/** Asserts that a load balancer refuses the login if these keys replace those of the stack outputs. */
async function assertSshRefuses(stack: Stack, keys: Partial<ClusterOutputs>): Promise<void> {
  const fleet = new Fleet({ ...(await stack.outputs<ClusterOutputs>({ secrets: true })), ...keys });
  try {
    for (const name of cluster.loadBalancers) {
      const isConclusive = ({ code, stderr }: ExecResult): boolean => code === 0 || REFUSED.test(stderr);
      const { code } = await until(`${name} to answer`, () => fleet.run(name, "true"), isConclusive, { seconds: 120 });
      assert.notEqual(code, 0, name);
    }
  } finally {
    await fleet.close();
  }
}

describeStep(import.meta.filename, "rotating the root secret", galeraJourney, () => {
  test("the next run completes a killed rotation, no request fails, and the old password and keys are refused", async (t) => {
    let stack = await openJourneyStack();
    const { sshKnownHosts, sshPrivateKey } = await stack.outputs<ClusterOutputs>({ secrets: true });
    const oldLogin = await login("test-app-dc1-1");
    const roots = {
      formerRootSecret: String((await stack.config()).rootSecret),
      rootSecret: `v2.${randomBytes(33).toString("base64")}`,
    };
    stack = await openJourneyStack((file) => file.set("secretVersions", { hostKeys: 2, sshKey: 2 }));
    for (const [key, input] of Object.entries(roots))
      await stack.runOrThrow(["config", "set", "--secret", `ha-cluster:${key}`, ...stack.stackArguments()], { input });

    const rotate = async (): Promise<string> => {
      await interruptUp(stack, { at: /app-dc\d-1-secrets updated/ });
      await recoverRun(stack);
      return stack.up();
    };
    await withoutFailedRequests(t, rotate, WRITE_TRAFFIC);

    const newLogin = await login("test-app-dc1-1");
    assert.deepEqual([await isLoginAccepted(oldLogin), await isLoginAccepted(newLogin)], [false, true]);
    for (const keys of [{ sshKnownHosts }, { sshPrivateKey }]) await assertSshRefuses(stack, keys);
    stack = await openJourneyStack((file) => file.delete("formerRootSecret"));
    await stack.up(["--expect-no-changes"]);
  });
});
