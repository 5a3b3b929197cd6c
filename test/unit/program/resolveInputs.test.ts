import assert from "node:assert/strict";
import { test } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { resolveInputs } from "../../../program/resolveInputs.ts";

test("resolves promises and Outputs at any depth, and drops undefined keys", async () => {
  const vips = pulumi.output("www").apply((name) => ({ [name]: { ipv4: Promise.resolve("203.0.113.100") } }));
  assert.deepEqual(await resolveInputs({ vips, nameservers: [pulumi.output("203.0.113.53")], image: undefined }), {
    value: { vips: { www: { ipv4: "203.0.113.100" } }, nameservers: ["203.0.113.53"] },
    unknownKeys: [],
    problems: [],
  });
});

test("names the keys that are unknown", async () => {
  const { unknownKeys } = await resolveInputs({ image: "a", nameservers: ["b", pulumi.output(pulumi.unknown)] });
  assert.deepEqual(unknownKeys, ["nameservers[1]"]);
});

test("refuses a secret Output where its value would be shown", async () => {
  const hidden = pulumi.secret("hunter2");
  const { problems } = await resolveInputs({
    rootSecret: hidden,
    certificates: pulumi.secret({ www: { certificate: "public", privateKey: "private" } }),
    appServers: {
      a: { environment: { TOKEN: hidden }, secrets: { TOKEN: hidden } },
      b: { environment: pulumi.secret({ TOKEN: "hunter2" }), secrets: pulumi.secret({}) },
    },
  });
  assert.deepEqual(problems.map(({ path }) => path).sort(), [
    "appServers.a.environment.TOKEN",
    "appServers.b.environment",
  ]);
  assert.doesNotMatch(JSON.stringify(problems), /hunter2/);
});
