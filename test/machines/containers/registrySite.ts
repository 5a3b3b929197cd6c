import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { buildExampleImages, type ExampleImage } from "../../support/container-images/buildImages.ts";
import type { RawStack } from "../../support/specs.ts";
import { DeploySite, HA_CLUSTER } from "../harness/deploySite.ts";
import type { Machine } from "../harness/machine.ts";

/** The machine with the registry and the database. */
const SERVICES_ADDRESS = "198.51.100.240";
export const REGISTRY = { host: `${SERVICES_ADDRESS}:5000`, user: "acme" };
export const REGISTRY_DATABASE_URL = `mysql2://shop:shop@${SERVICES_ADDRESS}/shop?ssl_mode=verify_identity&sslca=/etc/app-database-ca.pem`;
export const REGISTRY_PASSWORD = 'pull:me$ \\not"';

/** A group that runs images, behind a load balancer, with Debian's docker-registry and a MariaDB that offers TLS. */
export class RegistrySite extends DeploySite {
  services!: Machine;

  constructor(keys: RawStack = {}) {
    const secrets = { REGISTRY_PASSWORD, SECRET_KEY_BASE: "a key of the tests" };
    super({ runtime: "container", registry: REGISTRY, secrets, ...keys });
    this.stack = { services: { web: { http: 80, https: 443, certificate: "www" } } };
  }

  override async boot(): Promise<void> {
    this.services = await this.site.boot("db1", ["internal"]);
    const certificate = await this.services
      .output(`set -e; ip address add ${SERVICES_ADDRESS}/26 dev eth0; cd /etc/docker/registry
      openssl req -x509 -nodes -days 2 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=services \\
        -addext subjectAltName=IP:${SERVICES_ADDRESS} -keyout tls.key -out tls.crt 2>/dev/null
      chmod 644 tls.key
      perl -e 'print "acme:", crypt($ARGV[0], q($2y$04$abcdefghijklmnopqrstuu)), "\\n"' '${REGISTRY_PASSWORD}' >users
      echo '{ version: 0.1, storage: { filesystem: { rootdirectory: /var/lib/docker-registry } },
        http: { addr: ":5000", tls: { certificate: '$PWD'/tls.crt, key: '$PWD'/tls.key } },
        auth: { htpasswd: { realm: tests, path: '$PWD'/users } } }' >config.yml
      printf '%s\\n' [mysqld] bind-address=0.0.0.0 skip-name-resolve ssl-cert=$PWD/tls.crt ssl-key=$PWD/tls.key >/etc/mysql/mariadb.conf.d/99-test.cnf
      systemctl start docker-registry mariadb
      mariadb -e 'CREATE DATABASE shop; CREATE USER shop IDENTIFIED BY "shop" REQUIRE SSL; GRANT ALL ON shop.* TO shop'
      cat tls.crt`);
    writeFileSync(this.path("ca.pem"), certificate);
    const trust = `echo '${certificate}' | tee /etc/app-database-ca.pem | install -D -m 644 /dev/stdin /etc/containers/certs.d/${REGISTRY.host}/ca.crt`;
    await this.services.output(trust);
    this.prepareServer = async (machine) => {
      await machine.output(trust);
    };
    await super.boot();
  }

  /** Pushes the tags `v1`, `v2` and `broken`. The first is an index, as BuildKit pushes, and the second is in Docker's format. */
  async publish(name: ExampleImage): Promise<void> {
    await this.services.mount(await buildExampleImages(name), `/images/${name}`);
    for (const [tag, format] of Object.entries({ v1: "oci", v2: "v2s2", broken: "oci" }))
      await this.services.output(`skopeo copy --quiet --format ${format} --dest-creds 'acme:${REGISTRY_PASSWORD}' \\
        oci:/images/${name}:${tag} docker://${REGISTRY.host}/acme/${name}:${tag}`);
    const curl = `curl -fsS --cacert /etc/app-database-ca.pem -u 'acme:${REGISTRY_PASSWORD}' https://${REGISTRY.host}/v2/acme/${name}/manifests/v1`;
    const [manifestType, indexType] = ["manifest", "index"].map((kind) => `application/vnd.oci.image.${kind}.v1+json`);
    const headers = await this.services.output(`${curl} -I -H 'Accept: ${manifestType!}'`);
    const image = {
      mediaType: manifestType,
      digest: /sha256:\w+/.exec(headers)![0],
      size: Number(/^content-length: (\d+)/im.exec(headers)![1]),
    };
    const architectures = ["s390x", await this.services.output("dpkg --print-architecture")];
    const manifests = architectures.map((architecture) => ({ ...image, platform: { os: "linux", architecture } }));
    const index = JSON.stringify({ schemaVersion: 2, mediaType: indexType, manifests });
    await this.services.output(`${curl} -X PUT -H 'Content-Type: ${indexType!}' --data '${index}'`);
  }

  /** Deploys `NAME:TAG` from the registry, and returns the command's output. */
  async deploy(image: string, expectedCode = 0): Promise<string> {
    const command = [...HA_CLUSTER, "deploy", `${REGISTRY.host}/acme/${image}`];
    const { code, stdout, stderr } = await this.run(command, { timeout: 900_000 });
    assert.equal(code, expectedCode, stdout + stderr);
    return stdout + stderr;
  }
}
