import type { DedicatedSite } from "../harness/dedicatedSite.ts";

const BACKUP_ADDRESS = "203.0.113.220";

/** Boots a backup host on the external network, and names it in the stack file. */
export async function setUpBackups(site: DedicatedSite): Promise<void> {
  const host = await site.site.boot("backup", ["external"]);
  await host.output(`ip addr add ${BACKUP_ADDRESS}/24 dev eth0 && ssh-keygen -A && systemctl restart ssh &&
    useradd -m -p '*' acme && install -d -o acme -m 0700 /home/acme/.ssh /srv/backups/acme &&
    ssh-keygen -q -t ed25519 -N '' -f /root/key && cp /root/key.pub /home/acme/.ssh/authorized_keys`);
  const hostKey = await host.output("cat /etc/ssh/ssh_host_ed25519_key.pub");
  site.configure({ backup: { host: BACKUP_ADDRESS, user: "acme", hostKey, path: "/srv/backups/acme" } });
  await site.setSecret("backup.privateKey", `${await host.output("cat /root/key")}\n`);
  await site.setSecret("backup.password", "a-password-for-the-test-backups");
}
