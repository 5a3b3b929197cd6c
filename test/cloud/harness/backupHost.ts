import { SSH_KEX_DIRECTIVE } from "../../../clients/ssh/sshClient.ts";
import { lab } from "./support.ts";

const name = "backup-host";
const address = "203.0.113.220";

/**
 * Creates an SFTP backup host on the external network, outside the cluster.
 *
 * @returns the plain `backup` keys for the stack file, and the value of `backup.privateKey`
 */
export async function createBackupHost(): Promise<{ keys: Record<string, string>; privateKey: string }> {
  await lab.runOpenStackBatch([
    `security group create ${name}`,
    `security group rule create --ingress --protocol tcp --dst-port 22 ${name}`,
    `port create --network external --fixed-ip subnet=external-ipv4,ip-address=${address} --security-group ${name} ${name}`,
    `server create --image debian-12 --flavor m1.tiny --availability-zone dc1 --port ${name} ${name}`,
  ]);
  await lab.waitForFirstBoot(name);
  // The setup from docs/backups.md.
  const privateKey = await lab.sshOrThrow(
    name,
    `useradd -m -p '*' acme && install -d -o acme -m 0700 /home/acme/.ssh /srv/backups/acme && ssh-keygen -q -t ed25519 -N '' -f /root/key &&
      echo "restrict,command=\\"internal-sftp\\" $(cat /root/key.pub)" >/home/acme/.ssh/authorized_keys && cat /root/key`,
  );
  const hostKey = (await lab.sshOrThrow(name, "cat /etc/ssh/ssh_host_ed25519_key.pub")).trim();
  // The default key exchange, sntrup761, takes an emulated server 7 s of CPU time.
  await lab.sshOrThrow(name, `echo '${SSH_KEX_DIRECTIVE}' >/etc/ssh/sshd_config.d/kex.conf && systemctl reload ssh`);
  return { keys: { host: address, user: "acme", hostKey, path: "/srv/backups/acme" }, privateKey };
}

export async function deleteBackupHost(): Promise<void> {
  await lab.runOpenStackBatch([`server delete --wait ${name}`, `port delete ${name}`, `security group delete ${name}`]);
}
