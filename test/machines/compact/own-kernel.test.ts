import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { createPlan, listServers, serverSoftwareOf } from "../../../core/plan/plan.ts";
import type { GuestSize } from "../../../core/plan/servers.ts";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import {
  computeScriptsVersion,
  renderScriptInstaller,
  selectScriptsForRole,
} from "../../../core/push/render/scripts.ts";
import { renderServerSecrets } from "../../../core/push/render/secrets.ts";
import { renderServerFiles } from "../../../core/push/render/serverFiles.ts";
import { DerivedSecrets } from "../../../core/secrets/derive.ts";
import type { GuestRecord } from "../../../core/state/deployed.ts";
import { type Guest, renderFirstBootScript, renderGuestSettings } from "../../../core/tiers/compact/diff/guest.ts";
import { SECRETS } from "../../support/changes.ts";
import { COMPACT_KEYS, ipv4Only, specOf } from "../../support/specs.ts";
import { buildCompactMirror } from "../harness/compactMirror.ts";
import { EmulatedHost } from "../harness/emulatedHost.ts";

/*
 * One host with Debian 13's own kernel, and its load balancer and application server. The test takes the steps of
 * `pulumi up` itself, because a database misses its deadlines under emulation.
 */

const plan = createPlan(
  specOf(
    ipv4Only({
      ...COMPACT_KEYS,
      services: { web: { http: 80, servers: "app", healthCheck: "/healthz" } },
      certificates: {},
      appServers: { app: { runtime: "python", shared: ["uploads"], guest: { memory: 768, disk: 2 } } },
      storage: { nfs: "203.0.113.21:/export" },
      vrrp: { advertInterval: 2, version: 3 },
    }),
  ),
);
const nodeFiles = readNodeFiles();
const secrets = new DerivedSecrets(SECRETS.root);
const findNode = (id: string) => listServers(plan).find((each) => each.id === id)!;
const host = new EmulatedHost();

/** The external network: a namespace with the gateway, the mirror and the client. */
const SET_UP_NETWORK = `ip netns add outside
ip link add uplink type veth peer eth0 netns outside
ip addr add 203.0.113.21/24 dev uplink
ip link set uplink up
ip -n outside addr add 203.0.113.1/24 dev eth0
ip -n outside link set eth0 up
mount -o ro -m LABEL=files /mirror
exec ip netns exec outside python3 -m http.server --directory /mirror 8010`;
const NETWORK_UNIT = "[Service]\nExecStart=sh -e /etc/outside.sh\n[Install]\nWantedBy=multi-user.target\n";
const REQUEST = `ip netns exec outside python3 -c 'import urllib.request as r; print(r.urlopen("http://203.0.113.100/healthz", timeout=20).read())'`;

const inApp = (script: string) => host.output("incus exec -T app-dc3-1 -- runuser -u www-data -- sh -e", script);

function applyGuest(id: string, size?: GuestSize): Promise<string> {
  const node = findNode(id) as Guest;
  const settings = renderGuestSettings(plan, node, { installation: 1, size: size ?? node.guest } as GuestRecord);
  const { publicKey } = secrets.clientKey();
  const firstBoot = renderFirstBootScript(plan, node, secrets.hostKey(id), publicKey, nodeFiles.login);
  return host.output(`${settings} /opt/ha-cluster/guest.sh apply ${id}`, firstBoot);
}

async function push(id: string): Promise<void> {
  const node = findNode(id);
  const prefix = node.guest ? `incus exec -T ${id} -- ` : "";
  const scripts = selectScriptsForRole(nodeFiles, node.role, serverSoftwareOf(plan, node));
  const installer = renderScriptInstaller(scripts, "/opt/ha-cluster", "/var/lib/ha-cluster");
  await host.output(`${prefix}sh -s ${node.role} ${computeScriptsVersion(scripts)}`, installer);
  if (node.role === "app-server") await host.output(`${prefix}/opt/ha-cluster/app-founding.sh`);
  const command = `${prefix}/opt/ha-cluster/push.sh ${node.role}`;
  await host.output(`${command} secrets`, bundleFiles(renderServerSecrets(plan, node, SECRETS, secrets)));
  await host.output(`${command} files`, bundleFiles(renderServerFiles(plan, node, nodeFiles.samples)));
}

before(async () => {
  await host.boot(await buildCompactMirror());
  await host.output("cat >/etc/outside.sh", SET_UP_NETWORK);
  await host.output("cat >/etc/systemd/system/outside.service; systemctl enable --now outside", NETWORK_UNIT);
  await host.waitFor(
    "echo 'deb [trusted=yes] http://203.0.113.1:8010/ ./' >/etc/apt/sources.list; apt-get update --error-on=any",
  );
  await host.output(`apt-get install -qq --no-install-recommends nfs-kernel-server
    install -d -o 33 -g 33 /export
    echo '/export 203.0.113.21(rw,no_subtree_check,all_squash,anonuid=33,anongid=33)' >/etc/exports
    printf '[nfsd]\\ngrace-time=10\\nvers3=n\\n' >/etc/nfs.conf.d/test.conf
    systemctl restart nfs-server`);
});
after(() => host.close());

test("the host serves through its guests, with AppArmor, cgroups v2 and the kernel's WireGuard", async () => {
  await push("host-dc3");
  await Promise.all([applyGuest("lb-dc3"), applyGuest("app-dc3-1")]);
  await push("lb-dc3");
  await push("app-dc3-1");
  await host.waitFor(`${REQUEST} | grep dev-app-dc3-1`);
  assert.match(await host.output("ip -d link show ha-wg"), /wireguard/);
  assert.match(await host.output("aa-status"), /python.* incus-app-dc3-1_/);
  const limits = "cd /sys/fs/cgroup; cat lxc.payload.app-dc3-1/memory.max lxc.payload.*/cpu.weight";
  assert.deepEqual((await host.output(limits)).split("\n"), [`${768 * 2 ** 20}`, "100", "800"]);
  assert.match(await inApp("head -1 /proc/meminfo"), / 786432 kB/);
});

test("the application writes to the NFS export that its host mounts", async () => {
  // The mount also reaches a guest that started first.
  await host.output("systemctl stop ha-cluster-export@app-dc3-1; incus restart app-dc3-1");
  assert.doesNotMatch(await inApp("cat /proc/mounts"), /nfs4/);
  await host.output("systemctl start ha-cluster-export@app-dc3-1");
  await inApp("echo shared >/srv/app/current/uploads/note");
  assert.equal(await host.output("cat /export/app/uploads/note"), "shared");
});

test("a guest's disk grows", async () => {
  await applyGuest("app-dc3-1", { memory: 768, disk: 3 });
  assert.match(await inApp("df -BG --output=size /"), / 3G/);
});

test("after a reboot, the guests serve again with their shared folders", async () => {
  const readBoot = "cat /proc/sys/kernel/random/boot_id";
  const earlier = await host.output(readBoot);
  await host.run("systemctl reboot");
  await host.waitFor(`test $(${readBoot}) != ${earlier} && ${REQUEST}`);
  assert.equal(await inApp("cat /srv/app/current/uploads/note"), "shared");
});
