import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { type GoldenCase, goldenCases } from "./cases.ts";
import { installFiles } from "./installFiles.ts";
import { isTestableRelease, type TestableRelease, prepareReleaseRoots } from "./harness/roots.ts";
import type { OverlayRoot } from "./harness/overlayRoot.ts";

/** Each daemon's validation command, with an edit that the command must reject. */
const VALIDATORS: {
  role: GoldenCase["role"];
  path: string;
  command: string;
  /** Whether any output means failure. The exit code is unreliable, and is always 0 on Debian 11. */
  mustBeSilent?: true;
  corrupt: (text: string) => string;
}[] = [
  {
    role: "load-balancer",
    path: "/etc/keepalived/keepalived.conf",
    command: "keepalived --config-test",
    mustBeSilent: true,
    corrupt: (text) => text.replace(/virtual_router_id \d+/, "virtual_router_id 256"),
  },
  {
    role: "load-balancer",
    path: "/etc/haproxy/haproxy.cfg",
    command: "haproxy -c -dW -f /etc/haproxy/haproxy.cfg",
    corrupt: (text) => text.replace(/(default|use)_backend/, "defualt_backend"),
  },
  {
    role: "load-balancer",
    path: "/etc/nftables.conf",
    command: "nft --check --file /etc/nftables.conf",
    corrupt: (text) => text.replace("policy drop", "policy dorp"),
  },
  {
    role: "load-balancer",
    path: "/etc/ha-cluster/relay.nft",
    command: "nft --check --file /etc/ha-cluster/relay.nft",
    corrupt: (text) => text.replace("dup to", "dupe to"),
  },
  {
    role: "load-balancer",
    path: "/etc/network/interfaces",
    command: "ifup --no-act --all --force",
    corrupt: (text) => text.replace(/^ {4}address .*$/m, ""),
  },
  {
    role: "load-balancer",
    path: "/etc/network/interfaces.d/ha-cluster",
    command: "ifup --no-act --force --interfaces=/etc/network/interfaces.d/ha-cluster eth0",
    corrupt: (text) => text.replace(/^ {4}address .*$/m, ""),
  },
  {
    role: "database",
    path: "/etc/mysql/mariadb.conf.d/60-ha-cluster.cnf",
    command: "mariadbd --user=mysql --verbose --help",
    corrupt: (text) => text.replace("binlog_format = ROW", "binlog_format = ROWS"),
  },
  {
    role: "database",
    path: "/etc/systemd/system/galera-status.socket",
    command: "systemd-analyze verify --man=no galera-status.socket",
    corrupt: (text) => text.replace("FreeBind=true", "FreeBind=perhaps"),
  },
  {
    role: "database",
    path: "/etc/ha-cluster/patroni.yml",
    command: `python3 -Bc 'import patroni.config as c; c.Config("/etc/ha-cluster/patroni.yml")'`,
    corrupt: (text) => text.replace("watchdog:", "watchdog: ["),
  },
  {
    role: "app-server",
    path: "/etc/systemd/system/app.service",
    command: "systemd-analyze verify --man=no app.service",
    corrupt: (text) => text.replace("Type=notify", "Type=notified"),
  },
  {
    role: "app-server",
    path: "/etc/systemd/system/app-release.socket",
    command: "systemd-analyze verify --man=no app-release.socket",
    corrupt: (text) => text.replace("FreeBind=true", "FreeBind=perhaps"),
  },
];

describe("golden files validated by the daemons of their OS release", () => {
  let roots: Record<TestableRelease, string>;
  before(async () => {
    roots = await prepareReleaseRoots();
  });

  // Ubuntu's daemons are not available, so its golden files are only compared as text.
  for (const golden of goldenCases()) {
    const { name, role, release, files } = golden;
    if (!isTestableRelease(release)) continue;
    describe(name, () => {
      let tree: OverlayRoot;
      before(() => (tree = installFiles(files, roots[release])));
      after(() => tree.remove());

      const has = (path: string): boolean => files.some((file) => file.path === path);
      for (const validator of VALIDATORS.filter((each) => each.role === role && has(each.path))) {
        const { text } = files.find(({ path }) => path === validator.path)!;

        test(`${validator.path} is accepted`, () => {
          const { status, output } = tree.run(validator.command);
          assert.equal(status, 0, output);
          if (validator.mustBeSilent) assert.equal(output, "");
          assert.doesNotMatch(output, /unknown|invalid|deprecated/i);
        });

        test(`${validator.path} is rejected when it is corrupted`, () => {
          const corrupted = validator.corrupt(text);
          assert.notEqual(corrupted, text);
          tree.write(validator.path, corrupted);
          try {
            const { status, output } = tree.run(validator.command);
            assert.ok(
              status !== 0 ||
                (validator.mustBeSilent ? output !== "" : /Failed to parse|Unknown|unrecognized/i.test(output)),
              output,
            );
          } finally {
            tree.write(validator.path, text);
          }
        });
      }
    });
  }
});
