import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { mkdirSync } from "node:fs";
import { before, test } from "node:test";
import { until } from "../../clients/process/poll.ts";
import { checkKeyType } from "../../core/tiers/balancer/plan/checks/keyType.ts";
import { createPlan } from "../../core/plan/plan.ts";
import { renderLoadBalancerFiles } from "../../core/tiers/balancer/render/balancerFiles.ts";
import { createCertificate, KEY_TYPES, type KeyType } from "../support/keyTypes.ts";
import { stackOnExistingHosts, specOf } from "../support/specs.ts";
import { installFiles } from "./installFiles.ts";
import { VIP } from "./harness/haproxySandbox.ts";
import { prepareReleaseRoots } from "./harness/roots.ts";

let root: string;
before(async () => {
  root = (await prepareReleaseRoots())["debian-12"];
});

// curl accepts explicit curve parameters in a self-signed certificate, so this test cannot show their rejection.
for (const type of Object.keys(KEY_TYPES).filter((each) => each !== "explicit") as KeyType[])
  test(`${type} is refused exactly if curl cannot complete a handshake with HAProxy`, async () => {
    const planned = createPlan(specOf(stackOnExistingHosts()));
    const node = planned.loadBalancers[0]!;
    const { certificate, key } = createCertificate(type);
    const tree = installFiles(renderLoadBalancerFiles(planned, node), root);
    tree.write("/etc/haproxy/certs/www.pem", certificate + key);
    mkdirSync(tree.hostPath("/run/haproxy"), { recursive: true });
    const haproxy = tree.start(
      "haproxy -db -f /etc/haproxy/haproxy.cfg",
      ...[VIP, node.internal].map((address) => `ip addr add ${address} dev lo`),
    );
    try {
      await until(
        "HAProxy to listen",
        () => Promise.resolve(haproxy.runInNetwork("ss -Hltn")),
        (listeners) => listeners.includes(`${VIP}:443`),
      );
      const exitCodes = ["--tlsv1.3", "--tls-max 1.2"].map((version) =>
        haproxy
          .runInNetwork(`curl -ks --max-time 10 -o /dev/null -w '%{exitcode}' ${version} https://${VIP}/ || :`)
          .trim(),
      );
      // 35 is CURLE_SSL_CONNECT_ERROR.
      const expected = checkKeyType(new X509Certificate(certificate))?.isUnusable ? "35" : "0";
      assert.deepEqual(exitCodes, [expected, expected]);
    } finally {
      await haproxy.stop();
      tree.remove();
    }
  });
