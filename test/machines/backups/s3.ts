import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { until } from "../../../clients/process/poll.ts";
import { requireNodeWithRole, runBackupCommand } from "../../../commands/backup/nodes.ts";
import { assertDone, assertRefused } from "../harness/databases.ts";
import type { Machine } from "../harness/machine.ts";
import { run } from "../harness/shell.ts";
import { BACKUP_HOST_ADDRESS, PASSWORD } from "./backupHost.ts";
import { type BackupSite, DUMPS_ONLY } from "./backupSite.ts";

const ENDPOINT = `https://${BACKUP_HOST_ADDRESS}:8333`;
const ACCESS_KEY = { accessKeyId: "TESTACCESSKEY", secretAccessKey: "the/secret+key=of$the-tests" };

/** Starts SeaweedFS with TLS. @returns its self-signed certificate */
async function startS3Server(host: Machine): Promise<string> {
  await host.mount(
    assertDone(await run([join(ROOT, "test/support/vendor-packages/seaweedfs.sh")], "", 600)).stdout.trim(),
    "/opt/s3",
  );
  const credentials = [{ accessKey: ACCESS_KEY.accessKeyId, secretKey: ACCESS_KEY.secretAccessKey }];
  assertDone(
    await host.run(
      `mkdir -p /srv/s3 && cd /srv/s3 && cat >users.json &&
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=s3 -addext subjectAltName=IP:${BACKUP_HOST_ADDRESS} -keyout key.pem -out cert.pem &&
systemd-run -q --collect --unit s3 --same-dir -p KillSignal=KILL /opt/s3/bin/weed server -dir /srv/s3 -ip 127.0.0.1 -master.telemetry=false \
    -master.volumeSizeLimitMB 64 -volume.max 32 -s3 -s3.ip.bind ${BACKUP_HOST_ADDRESS} -s3.config users.json -s3.cert.file cert.pem -s3.key.file key.pem`,
      JSON.stringify({ identities: [{ name: "acme", credentials, actions: ["Admin"] }] }),
    ),
  );
  await until("the S3 server to listen", () => host.output("ss -Hltn sport = :8333"), Boolean, {
    seconds: 120,
    intervalMs: 1000,
  });
  return host.output("cat /srv/s3/cert.pem");
}

/** Moves the backups of a running cluster from an SSH host to S3 and back. Each test builds on the previous one. */
export function registerS3Tests(site: () => BackupSite): void {
  let caCertificate: string;
  const findBackupNode = async () => requireNodeWithRole("taker", await site().nodes());

  async function configureS3(changes: object = {}): Promise<void> {
    const { hour } = await site().backupSettings();
    const s3 = { endpoint: ENDPOINT, bucket: "acme-backups", caCertificate, ...ACCESS_KEY, ...changes };
    site().cluster.backup = { password: PASSWORD, privateKey: "", s3 };
    site().cluster.otherKeys = { backup: { s3, path: "/production/db", password: PASSWORD, hour, ...DUMPS_ONLY } };
  }

  test("S3: a push refuses a wrong access key and an untrusted certificate, and otherwise creates the repository", async () => {
    caCertificate = await startS3Server(site().backupHost);
    await configureS3({ secretAccessKey: "a-wrong-secret" });
    assertRefused(await site().push(), /Cannot back up to https:.*:8333\/acme-backups\/production\/db: .*signature/);
    const otherCertificate = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=other -keyout /root/other.key";
    await configureS3({ caCertificate: await site().backupHost.output(otherCertificate) });
    assertRefused(await site().push(), /unknown authority/);
    await configureS3();
    assert.equal(assertDone(await site().push()).stdout.match(/created a new repository/g)?.length, 1);
  });

  test("S3: a scheduled backup is restored", async () => {
    assert.equal(await site().query("CREATE TABLE parcels (id INT PRIMARY KEY); INSERT INTO parcels VALUES (7)"), "");
    assert.equal(await site().runScheduledBackups(), "");
    const [snapshot, ...others] = await site().snapshots();
    assert.deepEqual(others, []);
    assert.equal(await site().query("DELETE FROM parcels"), "");
    await site().restore(snapshot!.id);
    assert.equal(await site().query("SELECT * FROM parcels"), "7");
  });

  test("S3: the secret access key appears in no command line or log", async () => {
    const trace = await site()
      .machine(await findBackupNode())
      .output(
        "strace -qq -f --seccomp-bpf -s 9999 -e trace=execve /opt/ha-cluster/backup.sh list 2>&1 && journalctl -q -o cat",
      );
    assert.match(trace, /execve\(.*restic.*"s3:https:/);
    assert.ok(!trace.includes(ACCESS_KEY.secretAccessKey));
  });

  test("S3: an outage is reported, and returning to the SSH host removes the access key", async () => {
    await site().backupHost.output("systemctl stop s3");
    assert.match(await runBackupCommand(await findBackupNode(), "look"), /^trouble /m);
    await site().configureBackup();
    assertDone(await site().push());
    assert.equal(
      await site().cluster.servers[0]!.output("find /etc/ha-cluster -name backup-s3 -o -name backup-ca.pem"),
      "",
    );
  });
}
