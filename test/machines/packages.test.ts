import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../clients/process/poll.ts";
import { parseServerUpdateStatus } from "../../commands/patch/facts.ts";
import {
  assertDone,
  generateCertificate,
  BALANCER_BUNDLES,
  snapshotBalancer,
  balancerSecretsBundle,
} from "./harness/load-balancers.ts";
import type { Machine } from "./harness/machine.ts";
import { repackAndPurgeScript } from "./harness/repository.ts";
import type { ShellResult } from "./harness/shell.ts";
import { Site } from "./harness/site.ts";

let site: Site;
let machine: Machine;

before(async () => {
  site = Site.open();
  machine = await site.boot("lb2", ["external", "internal"]);
  await machine.output(`${repackAndPurgeScript("haproxy")}rm -rf /etc/haproxy\n! command -v haproxy >/dev/null`);
});
after(() => site.close());

test("a missing package is installed without starting its daemon on the default configuration", async () => {
  const result = await machine.push(
    "load-balancer",
    "secrets",
    balancerSecretsBundle(await generateCertificate(machine, "www")),
  );
  assertDone(result);
  assert.match(result.stdout, /installed haproxy \(/);
  assert.equal(await machine.output("journalctl -q -o cat -u haproxy | grep -c Started || :"), "0");
  assert.equal(await machine.output("test -e /usr/sbin/policy-rc.d && echo there || echo gone"), "gone");

  assertDone(await machine.push("load-balancer", "files", BALANCER_BUNDLES.lb2));
  assert.match(await snapshotBalancer(machine), /haproxy\.cfg/);
});

/** Takes an fcntl lock, as apt and dpkg do (flock(1) would not block them). Returns a function that releases it. */
async function holdLock(lock: string): Promise<() => Promise<string>> {
  const unit = `holder-of-${lock.replaceAll("/", "-")}`;
  const program = `import fcntl, signal
lock = open("${lock}", "w")
fcntl.lockf(lock, fcntl.LOCK_EX)
print("held", flush=True)
signal.pause()`;
  await machine.output(`systemd-run -q --unit=${unit} python3 -c '${program}'`);
  await until(
    `${lock} is held`,
    () => machine.output(`journalctl -q -o cat -u ${unit}`),
    (words) => words.includes("held"),
  );
  return () => machine.output(`systemctl stop ${unit}`);
}

test("a push waits for the apt and dpkg locks, and reports that it is waiting", async () => {
  const locks = [
    { path: "/var/lib/apt/lists/lock", words: /Could not get lock \/var\/lib\/apt\/lists\/lock/ },
    { path: "/var/lib/dpkg/lock-frontend", words: /dpkg frontend lock/ },
  ];
  await machine.output("dpkg --remove haproxy >/dev/null 2>&1");
  const held = await Promise.all(locks.map(async ({ path, words }) => ({ words, release: await holdLock(path) })));
  let ended = false;
  const pushing = machine.push("load-balancer", "files", BALANCER_BUNDLES.lb2).finally(() => (ended = true));
  for (const { words, release } of held) {
    await until(
      `the push's apt log to match ${String(words)}`,
      async () => ended || words.test((await machine.run("cat /var/lib/ha-cluster/apt.log")).stdout),
      Boolean,
    );
    await release();
  }
  const result = await pushing;
  assertDone(result);
  assert.match(result.stdout, /installed haproxy \(/);
  const waits = result.stdout.split("\n").filter((line) => /waiting .* lock/.test(line));
  assert.equal(waits.length, locks.length, result.stdout);
  locks.forEach(({ words }, index) => assert.match(waits[index]!, words));
  assert.equal(await machine.output("systemctl is-active haproxy"), "active");
});

test("an unavailable package fails the push with apt's error, and an existing policy-rc.d is kept", async () => {
  await machine.output(
    "dpkg --purge --force-depends nftables >/dev/null 2>&1; printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d",
  );
  const result = await machine.push("load-balancer", "files", BALANCER_BUNDLES.lb2.replaceAll("lb2", "lb9"));
  assert.notEqual(result.code, 0);
  assert.match(result.stderr, /Unable to locate package nftables|no installation candidate/);
  assert.match(result.stderr, /fix apt on this server/);
  assert.equal(
    await machine.output("cat /usr/sbin/policy-rc.d; grep -c lb9 /etc/haproxy/haproxy.cfg || :"),
    "#!/bin/sh\nexit 101\n0",
  );
});

/** Gives apt these sources, as "URI SUITE", and lists the updates. Only /srv/debian and /srv/vendor exist. */
async function lookForUpdates(...sources: string[]): Promise<ShellResult> {
  await machine.run("cat >/etc/apt/sources.list", sources.map((each) => `deb [trusted=yes] ${each} main\n`).join(""));
  return machine.patch("load-balancer", "look");
}

test("patch goes on without a failed apt source, unless it is the main or security archive", async () => {
  const release = await machine.output(". /etc/os-release && echo $VERSION_CODENAME");
  await machine.output(`set -e; architecture=$(dpkg --print-architecture)
    publish() {
      mkdir -p /srv/$1/dists/$2/main/binary-$architecture && cd /srv/$1/dists/$2
      list=main/binary-$architecture/Packages
      printf 'Package: %s\\nVersion: 999\\nArchitecture: %s\\nFilename: none.deb\\nSize: 1\\n' $4 $architecture >$list
      [ $4 != nothing ] || : >$list
      printf 'Origin: %s\\nCodename: %s\\nDate: %s\\nSHA256:\\n %s %s %s\\n' $3 $2 "$(date -Ru)" $(sha256sum <$list | cut -c 1-64) $(wc -c <$list) $list >Release
    }
    publish debian ${release} Debian strace; publish debian ${release}-security Debian lsof
    publish debian ${release}-updates Debian nothing; publish debian ${release}-backports Debian tcpdump
    publish vendor ${release} Vendor socat
    echo file:/srv/debian >/etc/apt/mirrors.list`);
  // Debian's cloud images name their mirror in this way.
  const [main, security, updates, backports] = ["", "-security", "-updates", "-backports"].map(
    (suffix) => `mirror+file:/etc/apt/mirrors.list ${release}${suffix}`,
  ) as [string, string, string, string];
  const [vendor, gone] = [`file:/srv/vendor ${release}`, `file:/srv/gone ${release}`];
  assertDone(await lookForUpdates(main, security, updates, backports, vendor));

  await machine.output(`rm -r /srv/debian/dists/${release}-backports`);
  const result = await lookForUpdates(main, security, updates, backports, gone);
  assertDone(result);
  const status = parseServerUpdateStatus(result.stdout);
  assert.deepEqual(status.updates.map(({ name }) => name).sort(), ["lsof", "strace"]);
  assert.deepEqual(status.unavailableSources, [
    `file:/srv/gone/ ${release}`,
    `mirror+file:/etc/apt/mirrors.list/ ${release}-backports`,
  ]);

  for (const sources of [
    [gone, security, vendor],
    [main, `${gone}-security`],
  ]) {
    const { code, stderr } = await lookForUpdates(...sources);
    assert.notEqual(code, 0, sources.join());
    assert.match(stderr, /cannot upgrade: fix apt on this server/);
  }
});
