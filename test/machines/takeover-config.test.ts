import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { readScript } from "../../core/push/readNodeFiles.ts";
import { ROOT } from "../../dev/harness/lab/paths.ts";
import { findDroppedConfigRules } from "../../program/hosts/takeover/checkTakeover.ts";
import { type HostConfig, parseHostConfig } from "../../program/hosts/takeover/hostConfig.ts";
import { renderBalancerAdoptionSettings } from "../../core/hosts/render/existing.ts";
import { renderHaproxy } from "../../core/tiers/balancer/render/haproxy.ts";
import { renderKeepalived } from "../../core/tiers/balancer/render/keepalived.ts";
import { ExistingHosts, planExistingHosts } from "./harness/hosts.ts";
import type { Machine } from "./harness/machine.ts";
import { HOST_RELEASE } from "./harness/image.ts";
import { Site } from "./harness/site.ts";

const PLAN = planExistingHosts(false);
const NODE = PLAN.loadBalancers.find(({ hostname }) => hostname === "lb1")!;
const HAPROXY = "/etc/haproxy/haproxy.cfg";
const KEEPALIVED = "/etc/keepalived/keepalived.conf";

let site: Site;
let machine: Machine;

async function readConfig(): Promise<HostConfig> {
  const script = readScript(join(ROOT, "core/hosts/on-demand/load-balancer-config.sh"));
  const { code, stdout, stderr } = await machine.run("sh", script);
  assert.deepEqual([code, stderr], [0, ""]);
  return parseHostConfig(stdout)!;
}

async function listLostRules(): Promise<string[]> {
  const rules = findDroppedConfigRules(PLAN, { name: "lb1", config: await readConfig() });
  return rules.map(({ file, line, text }) => `${file}:${line}: ${text}`);
}

async function write(path: string, text: string): Promise<void> {
  const { code, stderr } = await machine.run(`mkdir -p $(dirname ${path}) && cat >${path}`, text);
  assert.equal(code, 0, stderr);
}

before(async () => {
  site = Site.open({ image: HOST_RELEASE });
  machine = (await ExistingHosts.boot(site, [1])).get(NODE);
});
after(() => site.close());

test("a host with Debian's stock files loses nothing", async () => {
  const { haproxy, unmodifiedPackageFiles } = await readConfig();
  assert.ok(haproxy.some(({ text }) => text === "defaults"));
  assert.ok(unmodifiedPackageFiles.includes("/etc/haproxy/errors/503.http"));
  assert.deepEqual(await listLostRules(), []);
});

test("of the stock lines, only an edited error page is listed", async () => {
  await machine.output(`printf 'frontend site\\n bind :80\\n' >>${HAPROXY}`);
  assert.deepEqual(await listLostRules(), []);
  await machine.output("echo sorry >>/etc/haproxy/errors/503.http");
  assert.match((await listLostRules()).join("\n"), /^\S+ errorfile 503 \S+$/);
});

test("keepalived's includes and the -f options of haproxy.service are followed", async () => {
  await write(HAPROXY, "frontend site\n bind :9000");
  await write("/etc/haproxy/conf.d/a.cfg", "listen a\n bind :9001\n");
  await write("/etc/haproxy/conf.d/b.disabled", "listen b\n bind :9002\n");
  await write("/etc/default/haproxy", '#CONFIG=/unused\nEXTRAOPTS="-f /etc/haproxy/conf.d"\n');
  await write(KEEPALIVED, "global_defs {\n include conf.d/*.conf\n include none/*\n}\ninclude {a,b}.conf\n");
  await write("/etc/keepalived/conf.d/a.conf", 'router_id a\ninclude "../mail"\n');
  await write("/etc/keepalived/mail", "smtp_server 192.0.2.25\n");
  assert.deepEqual(await listLostRules(), [
    `${HAPROXY}:2: bind :9000`,
    "/etc/haproxy/conf.d/a.cfg:2: bind :9001",
    "/etc/keepalived/conf.d/../mail:1: smtp_server 192.0.2.25",
    ...["include", "a,b", ".conf"].map((text) => `${KEEPALIVED}:5: ${text}`),
  ]);
});

test("after an interrupted run, the operator's files are checked and the generated ones are not", async () => {
  const adopted = await machine.run("/opt/ha-cluster/adopt.sh", renderBalancerAdoptionSettings(PLAN, NODE));
  assert.equal(adopted.code, 0, adopted.text);
  const expected = await listLostRules();
  await machine.output(`printf '\\n bind :9003\\n' >>${HAPROXY}`);
  assert.ok((await listLostRules()).includes(`${HAPROXY}:3: bind :9003`), "a rule added after the files were saved");
  await write(HAPROXY, renderHaproxy(NODE.haproxy));
  await write(KEEPALIVED, renderKeepalived("lb1", NODE.syncGroup));
  assert.deepEqual(await listLostRules(), expected);
});

test("a host that was taken over is not read", async () => {
  await machine.output("touch /var/lib/ha-cluster/original/taken-over");
  assert.deepEqual(await readConfig(), { haproxy: [], keepalived: [], unmodifiedPackageFiles: [] });
});
