import { until } from "../../clients/poll";
import { lab } from "./support";

const name = "keeper";
const address = "203.0.113.220";

/** A host of somebody else, on the provider's network, that takes backups by SFTP. @returns what `backup` says of it, and the secret among that */
export async function startKeeper(): Promise<{ keys: Record<string, string>; privateKey: string }> {
  await lab.openstackAll([
    `security group create ${name}`,
    `security group rule create --ingress --protocol tcp --dst-port 22 ${name}`,
    `port create --network external --fixed-ip subnet=external-ipv4,ip-address=${address} --security-group ${name} ${name}`,
    `server create --image debian-12 --flavor m1.tiny --availability-zone dc1 --port ${name} ${name}`,
  ]);
  const booted = () => lab.ssh(name, "cloud-init status");
  await until("its boot", booted, ({ stdout }) => stdout.includes("done"), { seconds: 120 });
  // As docs/backups.md has it.
  const privateKey = await lab.sshOrThrow(
    name,
    `useradd -m -p '*' acme && install -d -o acme -m 0700 /home/acme/.ssh /srv/backups/acme && ssh-keygen -q -t ed25519 -N '' -f /root/key &&
      echo "restrict,command=\\"internal-sftp\\" $(cat /root/key.pub)" >/home/acme/.ssh/authorized_keys && cat /root/key`,
  );
  const hostKey = (await lab.sshOrThrow(name, "cat /etc/ssh/ssh_host_ed25519_key.pub")).trim();
  return { keys: { host: address, user: "acme", hostKey, path: "/srv/backups/acme" }, privateKey };
}

export async function removeKeeper(): Promise<void> {
  await lab.openstackAll([`server delete --wait ${name}`, `port delete ${name}`, `security group delete ${name}`]);
}
