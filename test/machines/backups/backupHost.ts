import assert from "node:assert/strict";
import type { Machine } from "../harness/machine.ts";
import type { ShellResult } from "../harness/shell.ts";
import type { Site } from "../harness/site.ts";
import { createFastResticKey } from "./createFastResticKey.ts";

export const BACKUP_HOST_ADDRESS = "198.51.100.240";
export const REPOSITORY = "/home/acme/backups";
export const PASSWORD = "the password of the tests' backups";
/** Twelve hours from now, so that no scheduled backup becomes due during the tests. */
const SCHEDULE_HOUR = (new Date().getUTCHours() + 12) % 24;

/** A test fixture with an SSH host that stores the backup repository. */
export class BackupHostFixture {
  backupHost!: Machine;

  async bootBackupHost(site: Site): Promise<void> {
    this.backupHost = await site.boot("keeper", ["internal"]);
    // The default key exchange, sntrup761, would use a fifth of a backup test's CPU time.
    await this.backupHost.output("echo KexAlgorithms curve25519-sha256 >/etc/ssh/sshd_config.d/fast.conf");
    await this.backupHost
      .output(`ip addr add ${BACKUP_HOST_ADDRESS}/26 dev eth0 && useradd -m -p '*' acme && ssh-keygen -A && systemctl stop ssh && systemctl reset-failed && systemctl start ssh &&
ssh-keygen -q -t ed25519 -N '' -f /root/key && install -d -o acme /home/acme/.ssh`);
    await this.authorizeKey('restrict,command="internal-sftp"');
  }

  /** Writes the backup key to authorized_keys, with these key options. */
  async authorizeKey(options: string): Promise<void> {
    await this.backupHost.run('echo "$(cat) $(cat /root/key.pub)" >/home/acme/.ssh/authorized_keys', options);
  }

  /** The stack file's `backup` settings for this host. */
  async backupSettings() {
    const hostKey = await this.backupHost.output("cat /etc/ssh/ssh_host_ed25519_key.pub");
    const privateKey = await this.backupHost.output("cat /root/key");
    return {
      host: BACKUP_HOST_ADDRESS,
      user: "acme",
      hostKey,
      path: REPOSITORY,
      hour: SCHEDULE_HOUR,
      password: PASSWORD,
      privateKey,
    };
  }

  /** Runs restic directly on the backup host. */
  restic(args: string, input = ""): Promise<ShellResult> {
    return this.backupHost.run(
      `RESTIC_PASSWORD="${PASSWORD}" runuser -u acme -- restic --no-cache -r ${REPOSITORY} ${args}`,
      input,
    );
  }

  /** Replaces the repository's key file; see {@link createFastResticKey}. */
  async useFastKey(): Promise<void> {
    const key = createFastResticKey((await this.restic("--quiet --no-lock cat masterkey")).stdout, PASSWORD);
    await this.backupHost.output(
      `cd ${REPOSITORY}/keys && rm * && echo '${key}' >new && chown acme new && mv new $(sha256sum new | cut -c 1-64)`,
    );
  }

  /** Runs `action` while one bit of the repository's largest pack file is flipped. */
  async withCorruptedPack(action: () => Promise<void>): Promise<void> {
    const pack = await this.backupHost.output(`ls -S ${REPOSITORY}/data/*/* | head -n 1`);
    const flip = `perl -e 'open F, "+<", shift or die; seek F, 100, 0; read F, $b, 1; seek F, 100, 0; print F $b ^ "\\1"' ${pack}`;
    await this.backupHost.output(flip);
    await action().finally(() => this.backupHost.output(flip));
  }
}

/** Takes a backup, and asserts that no secret appears in any command line, in the output or in the journal. */
export async function assertBackupLeaksNoSecret(backupNode: Machine): Promise<void> {
  const secrets = await backupNode.output(
    "cd /etc/ha-cluster/secrets; sed -n 's/^[A-Z_]*PASSWORD=//p' *; sed -n 4p $(grep -l 'PRIVATE KEY' backup*)",
  );
  assert.ok(secrets.split("\n").includes(PASSWORD));
  const trace = await backupNode.output(
    "strace -qq -f --seccomp-bpf -s 9999 -e trace=execve /opt/ha-cluster/backup.sh now 2>&1 && journalctl -q -o cat",
  );
  assert.match(trace, /execve\(.*restic.*"backup"/);
  for (const each of secrets.split("\n")) assert.ok(!trace.includes(each), each);
}
