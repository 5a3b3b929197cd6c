import assert from "node:assert/strict";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import ssh2 from "ssh2";
import { until } from "../../../clients/process/poll.ts";
import { confirmNetworkChanges } from "../../../components/confirmNetworkChanges.ts";
import { DerivedSecrets } from "../../../core/secrets/derive.ts";
import { runProgram } from "../../support/program.ts";

const keys = new DerivedSecrets("v2.fGh2Kd81mWq0zT9xQ7bV5nLr3Yc6Lm4PjA8sE1uH");

test("a network change is confirmed over another connection than the one that saw it", async (t) => {
  // Leaves the Pulumi runtime outside a preview.
  await runProgram(() => Promise.resolve(), { config: {} });
  /** The argument of each command, by connection. */
  const connections: string[][] = [];
  const server = new ssh2.Server({ hostKeys: [keys.hostKey("lb-dc1").privateKey] }, (client) => {
    const commands: string[] = [];
    connections.push(commands);
    client.on("error", () => undefined).on("authentication", (context) => context.accept());
    client.on("session", (acceptSession) =>
      acceptSession().on("exec", (accept, _, { command }) => {
        commands.push(command.replace("sudo -n /opt/ha-cluster/confirm-network.sh ", ""));
        const channel = accept();
        // The first attempt fails, as a connection does that the new firewall cuts.
        channel.write(connections.length === 2 ? "4711\n" : "");
        channel.exit(connections.length === 1 ? 1 : 0);
        channel.resume().end();
      }),
    );
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  let finishPush = (): void => undefined;
  const urn = pulumi.output(new Promise<string>((resolve) => (finishPush = () => resolve("urn"))));
  t.after(() => {
    finishPush();
    server.close();
  });
  const ssh = {
    ...{ host: "127.0.0.1", port: (server.address() as AddressInfo).port, user: "debian" },
    ...{ hostKey: keys.hostKey("lb-dc1").publicKey, privateKey: keys.clientKey().pkcs8 },
  };

  confirmNetworkChanges({ urn } as pulumi.Resource, { ...ssh, confirmsNetworkChanges: true }, []);
  await until(
    "the confirmation",
    () => Promise.resolve(connections.flat()),
    (all) => all.includes("4711"),
  );
  assert.deepEqual(connections.slice(0, 3), [[""], [""], ["4711"]]);
});
