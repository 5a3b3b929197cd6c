import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { bundleFiles } from "../../core/push/render/bundle.ts";
import { renderOperatorSshKeyFiles, SSHD_LIMITS_FILE } from "../../core/push/render/logins.ts";
import { renderAutoUpgradeExclusions } from "../../core/push/render/updates.ts";
import type { Machine } from "./harness/machine.ts";
import { Site } from "./harness/site.ts";

const ADDRESS = "198.51.100.221";
const USER = "ops";

describe("operators' SSH keys", () => {
  let site: Site;
  let machine: Machine;
  const keys: Record<string, string> = {};

  before(async () => {
    site = Site.open();
    machine = await site.boot("app1", ["internal"]);
    await machine.output(`ip addr add ${ADDRESS}/26 dev eth0 && useradd -m -s /bin/bash ${USER} && ssh-keygen -qA &&
      systemctl start ssh`);
    for (const name of ["ann", "bob", "carl"]) {
      await machine.output(`ssh-keygen -q -t ed25519 -N '' -f /root/${name}`);
      keys[name] = (await machine.output(`cut -d ' ' -f 1,2 /root/${name}.pub`)).trim();
    }
    await machine.output(`install -d -m 0700 -o ${USER} ~${USER}/.ssh
      install -m 0600 -o ${USER} /root/carl.pub ~${USER}/.ssh/authorized_keys`);
  });
  after(() => site.close());

  const push = (...names: string[]) => {
    const authorizedKeys = names.map((name) => ({ name, key: keys[name]! }));
    return machine.push(
      "app-server",
      "files",
      bundleFiles([...renderOperatorSshKeyFiles({ sshUser: USER, authorizedKeys }), ...renderAutoUpgradeExclusions()]),
    );
  };

  /** Returns the operators whose keys can log in as the stack's SSH user. */
  async function listAuthorizedOperators(): Promise<string[]> {
    const options = "-o BatchMode=yes -o IdentitiesOnly=yes -o StrictHostKeyChecking=no -o LogLevel=ERROR";
    const said = await machine.output(
      `for name in ann bob carl; do ! ssh ${options} -i /root/$name ${USER}@${ADDRESS} true 2>/dev/null || echo $name; done`,
    );
    return said.split("\n");
  }

  test("pushed keys work in addition to manually authorized keys", async () => {
    assert.deepEqual(await listAuthorizedOperators(), ["carl"]);
    const { code, text } = await push("ann", "bob");
    assert.equal(code, 0, text);
    assert.deepEqual(await listAuthorizedOperators(), ["ann", "bob", "carl"]);
  });

  test("a removed key is rejected, but its open session continues", async () => {
    const session = machine.output(
      `ssh -o StrictHostKeyChecking=no -i /root/ann ${USER}@${ADDRESS} 'touch here; while [ -e here ]; do sleep 0.1; done; echo whole' 2>/dev/null`,
    );
    await machine.output(`until [ -e ~${USER}/here ]; do sleep 0.1; done`);
    const { code, text } = await push("bob");
    assert.equal(code, 0, text);
    assert.deepEqual(await listAuthorizedOperators(), ["bob", "carl"]);
    await machine.output(`rm ~${USER}/here`);
    assert.equal(await session, "whole");
  });

  test("pushing the same keys again changes nothing", async () =>
    assert.match((await push("bob")).text, /nothing to change/));

  test("removing all keys restores sshd's original configuration", async () => {
    const { code, text } = await push();
    assert.equal(code, 0, text);
    assert.deepEqual(await listAuthorizedOperators(), ["carl"]);
    assert.equal(await machine.output("ls /etc/ssh/sshd_config.d /etc/ssh | grep -e ha-cluster -e keys || :"), "");
  });

  test("the server logs who pushed which files", async () => {
    const text = bundleFiles(renderAutoUpgradeExclusions().slice(1));
    const pushed = await machine.run("/opt/ha-cluster/push.sh app-server files ann@admin1:1a2b3c4d5e+", text);
    assert.equal(pushed.code, 0, pushed.text);
    const [last, before] = (await machine.output("cat /var/lib/ha-cluster/pushes")).split("\n").reverse();
    assert.match(last!, /^\d{4}-\d\d-\d\dT[\d:]{8}Z files changed by ann@admin1:1a2b3c4d5e\+: \S+$/);
    assert.match(before!, /Z files changed: authorized_keys\.ops 10-ha-cluster\.conf$/);
  });

  test("a push is refused if it would override a custom AuthorizedKeysFile", async () => {
    await machine.output("echo 'AuthorizedKeysFile /etc/ssh/theirs/%u' >/etc/ssh/sshd_config.d/50-theirs.conf");
    const { code, text } = await push("ann");
    assert.equal(code, 1);
    assert.match(text, /refused, nothing was touched[^]*sshd reads keys from \/etc\/ssh\/theirs\/%u on this server/);
  });

  test("a push is rolled back if sshd does not include sshd_config.d", async () => {
    await machine.output("rm /etc/ssh/sshd_config.d/50-theirs.conf; sed -i '/^Include/d' /etc/ssh/sshd_config");
    const { code, text } = await push("ann");
    assert.equal(code, 1);
    assert.match(text, /sshd ignores[^]*must begin with "Include[^]*The previous files were restored and applied/);
    assert.deepEqual(await listAuthorizedOperators(), ["carl"]);
  });
});

describe("sshd's connection limits", () => {
  let site: Site;
  let machine: Machine;

  before(async () => {
    site = Site.open();
    machine = await site.boot("app1", ["internal"]);
    await machine.output(`ip addr add ${ADDRESS}/26 dev eth0 && ip addr add 198.51.100.222/26 dev eth0 && ssh-keygen -qA &&
      systemctl start ssh`);
  });
  after(() => site.close());

  /** Counts how many of 40 connections get an SSH banner while another address holds 140 idle connections. */
  const countSshBanners = (): Promise<string> =>
    machine.output(`perl -MIO::Socket::INET -e '
      my $from = sub { IO::Socket::INET->new(PeerAddr => "${ADDRESS}:22", LocalAddr => $_[0]) or die "$@" };
      my @idle = map { $from->("${ADDRESS}") } 1 .. 140;
      # sshd accepts connections in order, so it has handled all idle ones before it answers these.
      # They stay open, because OpenSSH 9.8 and later block an address that keeps leaving without a login.
      my @others = map { $from->("198.51.100.222") } 1 .. 40;
      my $count = grep { (readline($_) // "") =~ /^SSH-2/ } @others;
      print "$count\\n"'`);

  test("140 idle connections from one address block other clients only until the limits are pushed", async () => {
    assert.ok(Number(await countSshBanners()) < 40);
    const { code, text } = await machine.push(
      "app-server",
      "files",
      bundleFiles([SSHD_LIMITS_FILE, ...renderAutoUpgradeExclusions()]),
    );
    assert.equal(code, 0, text);
    assert.equal(await countSshBanners(), "40");
    const settings = await machine.output("/usr/sbin/sshd -T");
    for (const line of ["passwordauthentication no", "kbdinteractiveauthentication no", "x11forwarding no"])
      assert.ok(settings.includes(`${line}\n`), line);
  });

  test("an unknown sshd option is refused before the file is installed", async () => {
    const unknown = { ...SSHD_LIMITS_FILE, text: SSHD_LIMITS_FILE.text.replace("MaxStartups", "MostStartups") };
    const { code, text } = await machine.push(
      "app-server",
      "files",
      bundleFiles([unknown, ...renderAutoUpgradeExclusions()]),
    );
    assert.equal(code, 1);
    assert.match(text, /refused, nothing was touched[^]*MostStartups/);
  });
});
