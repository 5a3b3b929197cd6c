import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, describe, test } from "node:test";
import { readNodeFiles } from "../../../../../../core/push/readNodeFiles.ts";
import { temporaryFolder } from "../../../../../support/folder.ts";
import { prepareRoleScripts } from "../../../../../support/role.ts";

const folder = temporaryFolder();
after(() => folder.remove());

const SCRIPT = readNodeFiles().scripts["haproxy-state.sh"]!;

/** The columns of "show servers state": haproxy 2.2's, and what 2.4 added. */
const COLUMNS =
  "be_id be_name srv_id srv_name srv_addr srv_op_state srv_admin_state srv_uweight srv_iweight srv_time_since_last_change srv_check_status srv_check_result srv_check_health srv_check_state srv_agent_state bk_f_forced_id srv_f_forced_id srv_fqdn srv_port srvrecord";
const MORE_COLUMNS = " srv_use_ssl srv_check_port srv_check_addr srv_agent_addr srv_agent_port";

const SAVED_STATE_LINES = [
  "3 database 1 db1 198.51.100.21 2 0 1 1 9 15 3 3 6 0 0 0 - 3306 -",
  "3 database 2 db2 198.51.100.22 0 0 1 1 9 8 2 0 6 0 0 0 - 3306 -",
  "4 web 1 app1 198.51.100.31 2 0 1 1 9 15 3 3 6 0 0 0 - 8080 -",
];

const CONFIG = `backend database
    server db1 198.51.100.21:3306 check port 9300 inter 2s
    server db2 198.51.100.22:3306 check port 9300 inter 2s backup
backend web
    server app1 198.51.100.31:9000 check
    server app2 198.51.100.32:9000 check
`;

function sh(script: string): string {
  const start = `STATE=${folder.path} HAPROXY_CONFIG=${join(folder.path, "config")} ROLLING_BACK=; ${SCRIPT}`;
  const { stdout, stderr, status } = spawnSync("sh", ["-ec", `${start}\n${script}`], { encoding: "utf8" });
  assert.equal(status, 0, stderr);
  return stdout;
}

function mergeServerState(header: string, lines: string[]): string[] {
  const [state, config] = ["state", "config"].map((name) => join(folder.path, name));
  writeFileSync(state!, `1\n# ${header}\n${lines.join("\n")}\n\n`);
  writeFileSync(config!, CONFIG);
  const [version, columns, ...servers] = sh(`render_server_state ${state!} ${config!}`).trimEnd().split("\n");
  assert.deepEqual([version, columns], ["1", `# ${header}`]);
  return servers;
}

describe("HAProxy's server state across a reload", () => {
  const told = [
    SAVED_STATE_LINES[0]!,
    SAVED_STATE_LINES[1]!,
    SAVED_STATE_LINES[2]!.replace("8080", "9000"),
    "4 web 2 app2 198.51.100.32 0 0 1 1 9 15 2 0 6 0 0 0 - 9000 -",
  ];

  test("a server that is down stays down, and a new server starts as down", () =>
    assert.deepEqual(mergeServerState(COLUMNS, SAVED_STATE_LINES), told));

  test("saved check addresses and ports are cleared, so that they do not override the new configuration", () => {
    const more = (line: string, port: number): string => `${line} 0 ${port} 198.51.100.99 198.51.100.99 ${port}`;
    const known = SAVED_STATE_LINES.map((line) => more(line, 9200));
    assert.deepEqual(
      mergeServerState(COLUMNS + MORE_COLUMNS, known),
      told.map((line) => `${line} 0 0 - - 0`),
    );
  });
});

describe("a server drained by an operator", () => {
  const [notes, remembered] = ["drained", "haproxy-servers"].map((name) => join(folder.path, name)) as [string, string];
  const servers = (): string[] => readFileSync(remembered, "utf8").trimEnd().split("\n");
  const app1 = "2 web 1 app1 198.51.100.31 2 8 1 1 0 1 0 3 6 0 0 0 - 9000 -";
  after(() => rmSync(notes));

  test("is drained in every configured backend regardless of its saved state, without affecting other servers", () => {
    writeFileSync(notes, "app1 2026-12-22T03:00:00Z ann@admin1 -\ndb2 2026-12-22T03:00:00Z ann@admin1 -\n");
    assert.deepEqual(mergeServerState(COLUMNS, SAVED_STATE_LINES), [
      SAVED_STATE_LINES[0],
      "1 database 2 db2 198.51.100.22 2 8 1 1 0 1 0 3 6 0 0 0 - 3306 -",
      app1,
      "4 web 2 app2 198.51.100.32 0 0 1 1 9 15 2 0 6 0 0 0 - 9000 -",
    ]);
  });

  test("is the only entry in the state file for a fresh start, which has no entries if haproxy.cfg is missing", () => {
    writeFileSync(notes, "app1 2026-12-22T03:00:00Z ann@admin1 -\n");
    sh("haproxy_reset_server_state");
    assert.deepEqual(servers(), ["1", app1]);
    sh("HAPROXY_CONFIG=$STATE/none; haproxy_reset_server_state");
    assert.deepEqual(servers(), ["1"]);
  });

  test("is forgotten once HAProxy no longer has the server, so that a new server of that name is not drained", () => {
    const asks = (running: string): string =>
      `HERE=$STATE HAPROXY_STATS=none INCOMING=$STATE; printf '#!/bin/sh\\necho "${running}"' >$STATE/ask.sh; chmod +x $STATE/ask.sh`;
    for (const { running, set = "", left } of [
      { running: "4 web 1 app1 x", left: /^app1 / },
      { running: "4 web 1 app2 x", set: "ROLLING_BACK=yes;", left: /^app1 / },
      { running: "4 web 1 app2 x", left: /^$/ },
    ]) {
      sh(`${asks(running)}; ${set} haproxy_save_server_state`);
      assert.match(readFileSync(notes, "utf8"), left);
    }
  });
});

test("validation uses an empty server state file and leaves the real one unchanged", () => {
  const remembered = join(folder.path, "haproxy-servers");
  const judged = join(folder.path, "view", "etc", "haproxy", "haproxy.cfg");
  mkdirSync(dirname(judged), { recursive: true });
  writeFileSync(judged, "global\n    server-state-file /var/lib/ha-cluster/haproxy-servers\n");
  const known = `1\n# ${COLUMNS}\n${SAVED_STATE_LINES.join("\n")}\n`;
  writeFileSync(remembered, known);
  const stubs = "validate_has_staged_file() { :; }; original_daemon_supports() { :; }; validate_with_command() { :; }";
  sh(`${prepareRoleScripts("load-balancer", folder.path)}; . "$HERE/validate.sh"; ${stubs}; validate_haproxy`);
  const [, read] = /server-state-file (.*)/.exec(readFileSync(judged, "utf8"))!;
  assert.equal(readFileSync(read!, "utf8"), "1\n");
  assert.equal(readFileSync(remembered, "utf8"), known);
});

test("a backend that loses its last healthy server is reported, but one that was already down is not", () => {
  const of = (web: string, api: string): string =>
    `web,app1,${"0,".repeat(15)}${web}\\nweb,app2,${"0,".repeat(15)}DOWN\\napi,api1,${"0,".repeat(15)}${api}\\n`;
  const config = `printf 'backend web\\n server app1\\nbackend api\\n' >$STATE/asked; HAPROXY_CONFIG=$STATE/asked INCOMING=$STATE`;
  const seen = (web: string): string =>
    sh(
      `${config}; haproxy_statistics() { printf '${of("UP", "DOWN")}'; }; haproxy_list_up_backends >$INCOMING/served; haproxy_statistics() { printf '${of(web, "DOWN")}'; }; haproxy_list_newly_down_backends`,
    );
  assert.equal(seen("DOWN"), "web\n");
  assert.equal(seen("UP 1/2"), "");
  assert.equal(sh(`haproxy_statistics() { echo redis.writer,a,${"0,".repeat(15)}UP; }; haproxy_list_up_backends`), "");
});
