import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { type GoldenCase, goldenCases } from "./cases";
import { plant } from "./installFiles";
import { isReader, type Reader, readerRoots } from "./releases/roots";
import type { Tree } from "./releases/tree";

/** Each daemon's validation command, with an edit that the command must reject. */
const JUDGES: {
  role: GoldenCase["role"];
  path: string;
  command: string;
  /** Whether any output means failure. The exit code is unreliable, and is always 0 on Debian 11. */
  silent?: true;
  spoil: (text: string) => string;
}[] = [
  {
    role: "load-balancer",
    path: "/etc/keepalived/keepalived.conf",
    command: "keepalived --config-test",
    silent: true,
    spoil: (text) => text.replace(/virtual_router_id \d+/, "virtual_router_id 256"),
  },
  {
    role: "load-balancer",
    path: "/etc/haproxy/haproxy.cfg",
    command: "haproxy -c -dW -f /etc/haproxy/haproxy.cfg",
    spoil: (text) => text.replace(/(default|use)_backend/, "defualt_backend"),
  },
  {
    role: "load-balancer",
    path: "/etc/nftables.conf",
    command: "nft --check --file /etc/nftables.conf",
    spoil: (text) => text.replace("policy drop", "policy dorp"),
  },
  {
    role: "load-balancer",
    path: "/etc/ha-cluster/relay.nft",
    command: "nft --check --file /etc/ha-cluster/relay.nft",
    spoil: (text) => text.replace("dup to", "dupe to"),
  },
  {
    role: "load-balancer",
    path: "/etc/network/interfaces",
    command: "ifup --no-act --all --force",
    spoil: (text) => text.replace(/^ {4}address .*$/m, ""),
  },
  {
    role: "load-balancer",
    path: "/etc/network/interfaces.d/ha-cluster",
    command: "ifup --no-act --force --interfaces=/etc/network/interfaces.d/ha-cluster eth0",
    spoil: (text) => text.replace(/^ {4}address .*$/m, ""),
  },
  {
    role: "database",
    path: "/etc/mysql/mariadb.conf.d/60-ha-cluster.cnf",
    command: "mariadbd --user=mysql --verbose --help",
    spoil: (text) => text.replace("binlog_format = ROW", "binlog_format = ROWS"),
  },
  {
    role: "database",
    path: "/etc/systemd/system/galera-status.socket",
    command: "systemd-analyze verify --man=no galera-status.socket",
    spoil: (text) => text.replace("FreeBind=true", "FreeBind=perhaps"),
  },
  {
    role: "database",
    path: "/etc/patroni/config.yml",
    command: `python3 -Bc 'import patroni.config as c; c.Config("/etc/patroni/config.yml")'`,
    spoil: (text) => text.replace("watchdog:", "watchdog: ["),
  },
  {
    role: "app-server",
    path: "/etc/systemd/system/app.service",
    command: "systemd-analyze verify --man=no app.service",
    spoil: (text) => text.replace("Type=notify", "Type=notified"),
  },
  {
    role: "app-server",
    path: "/etc/systemd/system/app-release.socket",
    command: "systemd-analyze verify --man=no app-release.socket",
    spoil: (text) => text.replace("FreeBind=true", "FreeBind=perhaps"),
  },
];

describe("golden files validated by the daemons of their OS release", () => {
  let roots: Record<Reader, string>;
  before(async () => {
    roots = await readerRoots();
  });

  // Ubuntu's daemons are not available, so its golden files are only compared as text.
  for (const golden of goldenCases()) {
    const { name, role, release, files } = golden;
    if (!isReader(release)) continue;
    describe(name, () => {
      let tree: Tree;
      before(() => (tree = plant(files, roots[release])));
      after(() => tree.remove());

      const has = (path: string): boolean => files.some((file) => file.path === path);
      for (const judge of JUDGES.filter((each) => each.role === role && has(each.path))) {
        const { text } = files.find(({ path }) => path === judge.path)!;

        test(`${judge.path} is accepted`, () => {
          const { status, said } = tree.ask(judge.command);
          assert.equal(status, 0, said);
          if (judge.silent) assert.equal(said, "");
          assert.doesNotMatch(said, /unknown|invalid|deprecated/i);
        });

        test(`${judge.path} is rejected when it is corrupted`, () => {
          const spoilt = judge.spoil(text);
          assert.notEqual(spoilt, text);
          tree.write(judge.path, spoilt);
          try {
            const { status, said } = tree.ask(judge.command);
            assert.ok(
              status !== 0 || (judge.silent ? said !== "" : /Failed to parse|Unknown|unrecognized/i.test(said)),
              said,
            );
          } finally {
            tree.write(judge.path, text);
          }
        });
      }
    });
  }
});
