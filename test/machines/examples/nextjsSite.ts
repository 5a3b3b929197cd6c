import assert from "node:assert/strict";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { buildAptArchive, EXAMPLES_RELEASE } from "../../cloud/examples/downloads.ts";
import { buildNpmRegistry } from "../../cloud/examples/npmRegistry.ts";
import { mountAptArchive } from "../../cloud/examples/packageMirror.ts";
import type { RawStack } from "../../support/specs.ts";
import { DeploySite, HA_CLUSTER } from "../harness/deploySite.ts";
import { findImage } from "../harness/image.ts";
import { NODE_MIRROR, serveNodeMirror } from "../harness/nodeMirror.ts";

const EXAMPLE = join(ROOT, "docs", "examples", "nextjs");
/** The machine with the database and the npm registry. */
const SERVICES_ADDRESS = "198.51.100.240";
const REGISTRY_URL = `http://${SERVICES_ADDRESS}:8099/`;

/** The Next.js example on three servers behind a load balancer, deployed with a deploy key. */
export class NextjsSite extends DeploySite {
  constructor() {
    const text = readFileSync(join(EXAMPLE, "..", "Pulumi.nextjs.yaml"), "utf8");
    const { config } = parse(text) as { config: Record<string, Record<string, RawStack>> };
    const keys = config["ha-cluster:appServers"]!["nextjs"]!;
    delete keys["release"];
    const environment = { DATABASE_URL: `mysql://app@${SERVICES_ADDRESS}/app` };
    const mirrors = { packageIndex: REGISTRY_URL, nodeMirror: NODE_MIRROR };
    super({ ...keys, ...mirrors, connectionUrls: false, environment }, EXAMPLES_RELEASE);
    this.stack = { services: { web: { http: 80, https: 443, certificate: "www" } } };
  }

  override async boot(): Promise<void> {
    const registry = await buildNpmRegistry(join(EXAMPLE, "package.json"), REGISTRY_URL);
    const archive = await buildAptArchive(["npm"], findImage(EXAMPLES_RELEASE));
    cpSync(EXAMPLE, this.path("nextjs"), { recursive: true });
    cpSync(join(registry, "package-lock.json"), this.path("nextjs/package-lock.json"));
    const services = await this.site.boot("db1", ["internal"]);
    await services.mount(registry, "/index");
    await services.output(`set -e; ip address add ${SERVICES_ADDRESS}/26 dev eth0
      printf '%s\\n' [mysqld] bind-address=0.0.0.0 skip-grant-tables skip-name-resolve >/etc/mysql/mariadb.conf.d/99-test.cnf
      systemctl start mariadb; mariadb -e 'CREATE DATABASE app'
      systemd-run -q python3 -m http.server -d /index 8099`);
    this.prepareServer = async (machine) => {
      await mountAptArchive(machine, archive);
      await serveNodeMirror(machine);
    };
    await super.boot();
    await this.addServer();
    await this.addServer();
    this.exportTarget();
  }

  /** Changes the page's heading, deploys, and returns the command's output. */
  async deploy(heading: string): Promise<string> {
    const page = readFileSync(join(EXAMPLE, "app", "page.js"), "utf8");
    writeFileSync(this.path("nextjs/app/page.js"), page.replace("<h1>Notes", `<h1>${heading}`));
    const { code, stdout, stderr } = await this.run([...HA_CLUSTER, "deploy", "nextjs"], { timeout: 900_000 });
    assert.equal(code, 0, stdout + stderr);
    return stdout + stderr;
  }
}
