import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../../clients/process/poll.ts";
import type { Machine } from "./machine.ts";
import { runSyncOrThrow } from "./shell.ts";
import type { Site } from "./site.ts";

const ADDRESS = "203.0.113.57";
export const PEBBLE_DIRECTORY = `https://${ADDRESS}:14000/dir`;

const PEBBLE_CONFIG = {
  pebble: {
    listenAddress: `${ADDRESS}:14000`,
    managementListenAddress: `${ADDRESS}:15000`,
    certificate: "/root/api.crt",
    privateKey: "/root/api.key",
    httpPort: 80,
    tlsPort: 443,
  },
};

/** Debian's test CA on the external network. It validates every order, and resolves names with its /etc/hosts. */
export class Pebble {
  readonly machine: Machine;
  private readonly repository: string;
  /** The PEM root of the issued certificates. */
  readonly root: string;

  private constructor(machine: Machine, repository: string, root: string) {
    this.machine = machine;
    this.repository = repository;
    this.root = root;
  }

  static async start(site: Site): Promise<Pebble> {
    const repository = join(site.directory, "repository");
    mkdirSync(repository);
    const download = `cd "$1"; apt-get -qq -o APT::Sandbox::User=root download lego pebble; mv lego_*.deb lego.deb
      { dpkg -f lego.deb; echo "Filename: ./lego.deb"; stat -c 'Size: %s' lego.deb
        echo "SHA256: $(sha256sum lego.deb | cut -c 1-64)"; } >Packages`;
    runSyncOrThrow("sh", "-ec", download, "sh", repository);
    const machine = await site.boot("ca", ["external"]);
    await machine.mount(repository, "/srv/repository");
    await machine.output(`set -e; cd /root; dpkg -x /srv/repository/pebble_*.deb .
      ip address add ${ADDRESS}/27 dev eth0; ip address add 2001:db8:40::91/48 dev eth0 nodad
      openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=pebble \
        -addext subjectAltName=IP:${ADDRESS} -keyout api.key -out api.crt
      cp api.crt /srv/repository; echo '${JSON.stringify(PEBBLE_CONFIG)}' >pebble.json
      systemd-run -u pebble -p StandardOutput=file:/root/pebble.log -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_AUTHZREUSE=0 \
        -E PEBBLE_WFE_NONCEREJECT=0 -E GODEBUG=netdns=cgo /root/usr/bin/pebble -config /root/pebble.json`);
    const fetchRoot = () => machine.run(`curl -sf --cacert /root/api.crt https://${ADDRESS}:15000/roots/0`);
    const { stdout } = await until("pebble responds", fetchRoot, ({ code }) => code === 0);
    return new Pebble(machine, repository, stdout);
  }

  /** Makes a machine trust the CA's API, and gives it an apt repository with lego. */
  async prepareClient(client: Machine): Promise<void> {
    await client.mount(this.repository, "/srv/repository");
    await client.output(`set -e; cp /srv/repository/api.crt /etc/ssl/certs/pebble.pem; rm -f /etc/apt/sources.list.d/*
      echo 'deb [trusted=yes] file:/srv/repository ./' >/etc/apt/sources.list`);
  }

  async countOrders(): Promise<number> {
    return Number(await this.machine.output("grep -c 'Added order' /root/pebble.log || :"));
  }
}
