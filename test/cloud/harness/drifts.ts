import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";
import { lab, VIPS } from "./support.ts";

/** A manual change to the cluster, and the finding that `verify` must report for it. */
export interface Drift {
  kind: string;
  where: string;
  apply: () => Promise<unknown>;
  check: string;
  what: RegExp;
}

/**
 * Lists the manual changes to test. `first` and `second` are the standby load balancers.
 *
 * @param master the load balancer that holds the VIPs
 * @param folder receives key.pem, the private key of the replacement certificate
 */
export function listDrifts(master: string, first: string, second: string, folder: string): Drift[] {
  return [
    {
      kind: "a line edited in haproxy.cfg",
      where: first,
      apply: () => lab.sshOrThrow(first, "sed -i 's/timeout connect 3s/timeout connect 4s/' /etc/haproxy/haproxy.cfg"),
      check: "files",
      what: /haproxy\.cfg/,
    },
    {
      kind: "the file mode of keepalived.conf changed",
      where: first,
      apply: () => lab.sshOrThrow(first, "chmod 0666 /etc/keepalived/keepalived.conf"),
      check: "files",
      what: /keepalived\.conf/,
    },
    {
      kind: "a file removed",
      where: second,
      apply: () => lab.sshOrThrow(second, "rm /etc/sysctl.d/50-ha-cluster.conf"),
      check: "files",
      what: /50-ha-cluster\.conf/,
    },
    {
      kind: "haproxy stopped",
      where: second,
      apply: () => lab.sshOrThrow(second, "systemctl stop haproxy"),
      check: "daemons",
      what: /haproxy/,
    },
    {
      kind: "keepalived disabled",
      where: second,
      apply: () => lab.sshOrThrow(second, "systemctl disable keepalived"),
      check: "daemons",
      what: /keepalived/,
    },
    {
      kind: "nftables flushed",
      where: "test-db-dc1",
      apply: () => lab.sshOrThrow("test-db-dc1", "nft flush ruleset"),
      check: "firewall",
      what: /nftables/,
    },
    {
      kind: "the relay's rules deleted",
      where: second,
      apply: () => lab.sshOrThrow(second, "nft delete table inet ha_cluster_relay"),
      check: "firewall",
      what: /nftables/,
    },
    {
      kind: "an allowed address pair removed",
      where: "cloud",
      apply: () => {
        const kept = [VIPS.www.ipv4, VIPS.api.ipv4, VIPS.api.ipv6];
        const pairs = kept.flatMap((pair) => ["--allowed-address", `ip-address=${pair}`]);
        return lab.runOpenStackCommand("port", "set", "--no-allowed-address", ...pairs, `${master}-external`);
      },
      check: "cloud",
      what: new RegExp(`Port ${master.replace("test-", "")}-external allowedAddressPairs`),
    },
    {
      kind: "a rule of a security group removed",
      where: "cloud",
      apply: async () => {
        const rules = await lab.queryOpenStack<{ ID: string; "Port Range": string; Ethertype: string }[]>(
          ...["security", "group", "rule", "list", "test-lb-external", "--protocol", "tcp"],
        );
        await lab.runOpenStackCommand(
          "security",
          "group",
          "rule",
          "delete",
          rules.find((rule) => rule["Port Range"] === "443:443" && rule.Ethertype === "IPv6")!.ID,
        );
      },
      check: "cloud",
      what: /SecGroupRule lb-external-ipv6-tcp-443/,
    },
    {
      kind: "a rule added to a security group",
      where: "cloud",
      apply: () =>
        lab.runOpenStackCommand(
          "security",
          "group",
          "rule",
          "create",
          "--protocol",
          "tcp",
          "--dst-port",
          "8404",
          "test-lb-external",
        ),
      check: "cloud",
      what: /rule of security group test-lb-external/,
    },
    {
      kind: "ip_nonlocal_bind set",
      where: master,
      apply: () => lab.sshOrThrow(master, "sysctl -w net.ipv4.ip_nonlocal_bind=1"),
      check: "network",
      what: /ip_nonlocal_bind/,
    },
    {
      kind: "a VIP added to a standby load balancer",
      where: first,
      apply: () => lab.sshOrThrow(first, `ip addr add ${VIPS.www.ipv4}/32 dev eth0`),
      check: "vrrp",
      what: new RegExp(VIPS.www.ipv4.replaceAll(".", "\\.")),
    },
    {
      kind: "a certificate replaced on the disk",
      where: first,
      apply: async () => {
        const [key, certificate] = [join(folder, "key.pem"), join(folder, "certificate.pem")];
        await execOrThrow("openssl", [
          ...["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "30"],
          ...["-subj", "/CN=www.example.com", "-keyout", key, "-out", certificate],
        ]);
        const pem = readFileSync(certificate, "utf8") + readFileSync(key, "utf8");
        const { code } = await lab.sshWithInput(first, "cat >/etc/haproxy/certs/www.pem", pem);
        assert.equal(code, 0);
      },
      check: "files",
      what: /www\.pem/,
    },
    {
      kind: "a leftover maintenance flag",
      where: second,
      apply: () => lab.sshOrThrow(second, "touch /run/ha-cluster/maintenance"),
      check: "vrrp",
      what: /maintenance/,
    },
    {
      kind: "an application stopped",
      where: "test-app-dc3-1",
      apply: () => lab.sshOrThrow("test-app-dc3-1", "systemctl stop app"),
      check: "daemons",
      what: /app\.service/,
    },
    {
      kind: "a database stopped",
      where: "test-db-dc3",
      apply: () => lab.sshOrThrow("test-db-dc3", "systemctl stop mariadb"),
      check: "databases",
      what: /MariaDB/,
    },
    {
      kind: "a script edited",
      where: "test-app-dc2-1",
      apply: () => lab.sshOrThrow("test-app-dc2-1", "echo '# by hand' >>/opt/ha-cluster/validate.sh"),
      check: "files",
      what: /validate\.sh/,
    },
    {
      kind: "HAProxy runs a configuration that differs from the file on disk",
      where: master,
      apply: async () => {
        const edit = (from: number, to: number): string =>
          `sed -i 's/timeout connect ${from}s/timeout connect ${to}s/' /etc/haproxy/haproxy.cfg`;
        const worker = (): Promise<string> =>
          lab.sshOrThrow(master, "/opt/ha-cluster/ask.sh unix /run/haproxy/admin.sock 'show info' | grep ^Pid:");
        const old = await worker();
        await lab.sshOrThrow(master, `${edit(3, 5)} && systemctl reload haproxy`);
        await until("HAProxy to load the edited file", worker, (pid) => pid !== old);
        await lab.sshOrThrow(master, edit(5, 3));
      },
      check: "daemons",
      what: /haproxy/,
    },
  ];
}
