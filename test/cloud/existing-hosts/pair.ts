import assert from "node:assert/strict";
import { CERTIFICATE, PRIVATE_KEY } from "../harness/existing/hosts.ts";
import { lab, VIPS } from "../harness/support.ts";

/*
 * A hand-built pair of load balancers. The first host is the master of a sync group, whose internal instance comes
 * first in keepalived.conf. The second host is the master of an independent instance.
 */

export const INTERNAL_VIP = "198.51.100.200";

export const HOSTS = [1, 2].map((number) => ({
  name: `pair-lb${number}`,
  ipv4: `203.0.113.${200 + number}`,
  ipv6: `2001:db8:46:67a${number}::1`,
}));

export const PASSWORDS = { user: "open-sesame", vrrp: "13572468" };

const HAPROXY_CONFIG = `global
	user haproxy
	group haproxy
	maxconn 500
	daemon
defaults
	mode http
	option httplog
	balance roundrobin
	timeout connect 5000
	timeout client 300000
	timeout server 300000
userlist staff
	user ann insecure-password ${PASSWORDS.user}
backend spare
	server disabled 127.0.0.1:8081
	server drained 127.0.0.1:8081
	server weighted 127.0.0.1:8081
	server down 127.0.0.1:8081 check inter 5000 rise 10000
listen web
	bind *:80
	bind ${VIPS.www.ipv4}:443 ssl crt /etc/haproxy/certs
	http-request deny if { path_beg -f /etc/haproxy/denied.lst }
	http-request auth if { path_beg /staff } !{ http_auth(staff) }
	cookie SERVER insert indirect nocache
	server a 127.0.0.1:8081 check inter 2000 cookie a
	server b 127.0.0.1:8082 check inter 2000 cookie b
`;

function renderKeepalived(host: number): string {
  const instances = [
    { name: "INTERN", device: "eth1", ipv4: INTERNAL_VIP, master: 0 },
    { name: "VI_0", device: "eth0", ipv4: VIPS.www.ipv4, master: 0 },
    { name: "VI_1", device: "$UPLINK", ipv4: VIPS.api.ipv4, master: 1 },
  ].map(
    ({ name, device, ipv4, master }, index) => `vrrp_instance ${name} {
  state BACKUP
  interface ${device}
  virtual_router_id ${60 + index}
  priority ${master === host ? 110 : 100}
  advert_int 2
  authentication {
    auth_type PASS
    auth_pass ${PASSWORDS.vrrp}
  }
  virtual_ipaddress {
    ${ipv4}
  }
  ${master === 1 ? "virtual_ipaddress_excluded {\n    198.51.100.77\n  }" : ""}
  track_script {
    healthy
  }
  notify /usr/local/bin/notify
}
`,
  );
  return `$UPLINK=eth0
vrrp_script healthy {
  script "/usr/bin/test ! -e /run/sick"
  interval 2
  weight 20
}
vrrp_sync_group VG_1 {
  group {
    INTERN
    VI_0
  }
  sync_group_tracking_weight
}
${instances.join("")}`;
}

export async function createPair(publicKeyFile: string): Promise<void> {
  const vips = Object.values(VIPS).flatMap(({ ipv4, ipv6 }) => [ipv4, ipv6]);
  await lab.runOpenStackBatch([
    `keypair create --public-key ${publicKeyFile} pair`,
    "network create pair",
    "subnet create --network pair --subnet-range 198.51.100.128/25 --gateway none --no-dhcp pair",
    "security group create pair",
    ...["IPv4", "IPv6"].map((family) => `security group rule create --ingress --ethertype ${family} pair`),
    ...HOSTS.flatMap(({ name, ipv4, ipv6 }, index) => {
      const pairs = [...vips, ipv6].map((address) => `--allowed-address ip-address=${address}`).join(" ");
      return [
        `port create --network external --fixed-ip subnet=external-ipv4,ip-address=${ipv4} ${pairs} --security-group pair ${name}`,
        `port create --network pair --fixed-ip subnet=pair,ip-address=198.51.100.${201 + index} --allowed-address ip-address=${INTERNAL_VIP} --security-group pair ${name}-internal`,
        `server create --image debian-12 --flavor m1.tiny --availability-zone dc${index + 1} --key-name pair --port ${name} --port ${name}-internal ${name}`,
      ];
    }),
  ]);
  await Promise.all(HOSTS.map(({ name }, index) => configureHost(name, index)));
}

async function configureHost(name: string, index: number): Promise<void> {
  await lab.waitForFirstBoot(name);
  const files = {
    "/etc/haproxy/haproxy.cfg": HAPROXY_CONFIG,
    "/etc/haproxy/denied.lst": "/private\n",
    "/etc/haproxy/certs/www.pem": CERTIFICATE + PRIVATE_KEY,
    "/etc/keepalived/keepalived.conf": renderKeepalived(index),
    "/usr/local/bin/notify": '#!/bin/sh\necho "$2 $3" >>/run/notified\n',
  };
  const script = [
    "mkdir -p /etc/haproxy/certs",
    ...Object.entries(files).map(([path, text]) => `cat >${path} <<'END'\n${text}END`),
    "chmod +x /usr/local/bin/notify",
    "chown debian:haproxy /etc/haproxy/denied.lst; chmod 664 /etc/haproxy/denied.lst",
    "sysctl -q net.ipv4.ip_nonlocal_bind=1",
    ...["a", "b"].flatMap((server, number) => [
      `mkdir /srv/${server}; printf ${server} | tee /srv/${server}/index.html >/srv/${server}/staff`,
      `systemd-run --quiet python3 -m http.server --bind 127.0.0.1 --directory /srv/${server} ${8081 + number}`,
    ]),
    "systemctl --quiet enable --now haproxy keepalived",
  ];
  const { code, stderr } = await lab.sshWithInput(name, "sh -e", `${script.join("\n")}\n`);
  assert.equal(code, 0, stderr);
}
