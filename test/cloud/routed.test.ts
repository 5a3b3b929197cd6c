import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { buildLabClientCommand } from "../../dev/harness/lab/lab.ts";
import { until } from "../../clients/process/poll.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import type { ClusterSummary } from "../../core/plan/describe.ts";
import { SCRAPE_JOBS } from "../../core/tiers/monitoring/monitoring.ts";
import { requestFromClient } from "../../dev/harness/http.ts";
import { StackFile } from "../../dev/harness/stackFile.ts";
import { RecordingReceivers } from "../support/alertReceivers.ts";
import { routedProject as project } from "./harness/memberProject.ts";
import { AVOIDABLE_WARNING } from "./harness/support.ts";

/** The client namespace's address on the network `public`. */
const CLIENT_ADDRESS = "203.0.113.62";

describe("a new user's routed cluster, in a project with only the member role", () => {
  const { lab, name, configFile } = project;
  let stack: Stack;
  let receivers: RecordingReceivers;
  let outputs: ClusterSummary;

  before(async () => {
    ({ stack } = await project.open());
    receivers = new RecordingReceivers(CLIENT_ADDRESS, buildLabClientCommand);
  });
  after(() => receivers.stop());

  test("`init --cloud` and `pulumi up` build it without a warning, with IPv6 and alerts added", async () => {
    await project.generateStackFile();
    StackFile.read(configFile)
      .set("external.ipv6", { subnetPool: "public-ipv6" })
      .set("monitoring", { alerts: { email: receivers.settings.email } })
      .write(configFile);
    // Unlike `Stack.up`, this runs the preview, in which Neutron's addresses are still unknown.
    const { code, stdout, stderr } = await stack.pulumi(["up", "--yes", "--stack", name, "--config-file", configFile]);
    assert.equal(code, 0, stdout + stderr);
    outputs = await stack.outputs();
    assert.doesNotMatch(stdout + stderr, AVOIDABLE_WARNING);
  });

  test("the floating IP and the IPv6 VIP reach the application and its database", async () => {
    assert.match(outputs.urls.join(" "), /^http:\/\/203\.0\.113\.\d+\/ http:\/\/\[2001:db8:48:\S+$/);
    for (const url of outputs.urls) {
      const { status, body } = await requestFromClient(lab, url);
      assert.equal(status, 200, body);
    }
  });

  test("an application server reaches the floating IP without hairpin NAT", async () => {
    const server = `${name}-app-dc1-1`;
    const body = await lab.sshOrThrow(server, `curl --fail --silent --max-time 10 ${outputs.urls[0]!}`);
    // A request that went through the router would come from a translated address.
    const { client } = JSON.parse(body) as { client: { realIp: string } };
    assert.ok((await lab.sshOrThrow(server, "ip -o -4 address")).includes(` ${client.realIp}/`), client.realIp);
  });

  test("`verify` reports nothing, and a second `up` changes nothing", async () => {
    await project.runCli("verify");
    // For destroy.test.ts. The permission lasts until the next `up`, so this run must be the last.
    StackFile.read(configFile).set("mayDestroy", name).write(configFile);
    await stack.up(["--expect-no-changes"]);
  });

  test("an alert reaches a mail server outside the cloud", async () => {
    await project.runCli("alerts", "test");
    await until("the mail", () => Promise.resolve(receivers.mails.length), Boolean);
  });

  test("every load balancer probes the floating IP", async () => {
    const query = `sum(probe_success{job="${SCRAPE_JOBS.vip}",endpoint="${outputs.vips["www"]!.ipv4!}:80"})`;
    for (const server of ["dc1", "dc2", "dc3"].map((datacenter) => `${name}-lb-${datacenter}`))
      await until(
        `three successful probes in the Prometheus of ${server}`,
        () => lab.sshOrThrow(server, `promtool query instant http://127.0.0.1:9090 '${query}'`),
        (samples) => samples.includes("=> 3 "),
        { seconds: 90, intervalMs: 1000 },
      );
  });
});
