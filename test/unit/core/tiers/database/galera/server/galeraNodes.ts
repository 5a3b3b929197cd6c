import assert from "node:assert/strict";
import { spawnSync, type SpawnSyncReturns } from "node:child_process";
import { chmodSync, cpSync, existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterEach, beforeEach } from "node:test";
import { readNodeFiles } from "../../../../../../../core/push/readNodeFiles.ts";
import { type Folder, temporaryFolder } from "../../../../../../support/folder.ts";

const { scripts } = readNodeFiles();
/** Each test writes these for every node, so the other server scripts are left out. */
const NEEDED_SCRIPTS = Object.keys(scripts).filter((name) => /^(galera|common\.sh|database-peer-tls)/.test(name));
export const UUID = "0e13acfc-e9be-11f1-9353-2bf8c9fdfd60";
export const NODES = ["198.51.100.21", "198.51.100.22", "198.51.100.23"] as const;
type Address = (typeof NODES)[number] | "198.51.100.24" | "198.51.100.25";

/** Stubs for the server's commands. MariaDB counts as running if the file `says`, its status output, exists. */
export const COMMAND_STUBS = {
  systemctl: "if [ -e $ROOT/says ]; then echo 4711; else echo 0; fi",
  galera_recovery: "cat $ROOT/recovered",
  mariadb: `cd $ROOT/var/lib/mysql && mkdir -p ha_cluster
sed -n 's/^CREATE TABLE .* ha_cluster.\\(founded_[0-9_]*\\) .*/: >ha_cluster\\/\\1.frm/p' | sh
cat $ROOT/says`,
  "ask.sh": `[ "$1" = http ] || { echo closed; exit; }
ROOT=\${ROOT%/*}/$2
[ -e "$ROOT" ] || { echo "cannot connect: Connection refused" >&2; exit 1; }
PATH=$ROOT/bin:$PATH "$ROOT/bin/galera-status.sh" answer </dev/null | sed '1,/^\\r$/d'`,
};

/** Exit code of a guard that has polled twice and would keep waiting. */
const STILL_WAITING_EXIT_CODE = 124;

let folder: Folder;
beforeEach(() => void (folder = temporaryFolder()));
afterEach(() => folder.remove());

/** A fake database server that runs the real scripts, with all paths redirected into a temporary folder. */
export class FakeGaleraNode {
  readonly root: string;
  readonly address: Address;

  constructor(address: Address) {
    this.address = address;
    this.root = join(folder.path, address);
    for (const name of NEEDED_SCRIPTS) this.writeFile(`bin/${name}`, this.script(name));
    for (const [name, text] of Object.entries(COMMAND_STUBS)) this.writeFile(`bin/${name}`, `#!/bin/sh\n${text}\n`);
    this.writeFile("etc/ha-cluster/galera", `NODE=${address}\nNODES="${NODES.join(" ")}"\n`);
    for (const path of ["run", "var/lib/ha-cluster"]) mkdirSync(join(this.root, path), { recursive: true });
  }

  /** Returns a script with its paths redirected and its waits removed. */
  script(name: string): string {
    return scripts[name]!.replace(/\/(var\/lib|run|etc)\//g, `${this.root}$&`)
      .replace(/^([A-Z_]+_SECONDS)=\d+/gm, "$1=0")
      .replace(/^ +sleep 1$/m, `[ -z "\${again-}" ] || exit ${STILL_WAITING_EXIT_CODE}; again=yes`);
  }

  writeFile(path: string, text: string): void {
    const fullPath = join(this.root, path);
    mkdirSync(dirname(fullPath), { recursive: true });
    writeFileSync(fullPath, text);
    if (path.startsWith("bin/")) chmodSync(fullPath, 0o755);
  }

  remove(path: string): void {
    rmSync(join(this.root, path));
  }

  /** Simulates a clean stop. `last` marks the node safe_to_bootstrap. */
  setStopped(seqno: number, { last = false } = {}): this {
    rmSync(join(this.root, "says"), { force: true });
    this.writeFile("var/lib/mysql/grastate.dat", `uuid:    ${UUID}\nseqno:   ${seqno}\nsafe_to_bootstrap: ${+last}\n`);
    return this;
  }

  /** Simulates a crash during ALTER TABLE: grastate.dat has a zero UUID, but InnoDB still has the position. */
  setCrashedDuringAlter(seqno: number): this {
    this.setStopped(-1);
    this.writeFile(
      "var/lib/mysql/grastate.dat",
      `uuid:    ${UUID.replace(/\w/g, "0")}\nseqno:   -1\nsafe_to_bootstrap: 1\n`,
    );
    this.writeFile("recovered", `--wsrep_start_position=${UUID}:${seqno}\n`);
    return this;
  }

  setRunning(seqno: number): this {
    this.setStopped(-1);
    const values = {
      local_state: 4,
      ready: "ON",
      cluster_status: "Primary",
      cluster_state_uuid: UUID,
      last_committed: seqno,
    };
    this.writeFile(
      "says",
      Object.entries(values)
        .map(([name, value]) => `wsrep_${name}\t${value}\n`)
        .join(""),
    );
    return this;
  }

  /** Simulates a power failure in the given view. `starts` is the restart counter in this node's member ID. */
  setPowerLost(number: number, members: readonly FakeGaleraNode[], starts = 0, seqno = 100): this {
    const id = (node: FakeGaleraNode, times: number): string =>
      `${node.address.slice(-2)}d17e79-fdf9-11f1-${8000 + times}-ba473d5fb215`;
    this.setStopped(-1).writeFile("recovered", `--wsrep_start_position=${UUID}:${seqno}\n`);
    const lines = members.map((node) => `member: ${id(node, 0)} 0\n`).join("");
    this.writeFile(
      "var/lib/mysql/gvwstate.dat",
      `my_uuid: ${id(this, starts)}\n#vwbeg\nview_id: 3 ${id(members[0]!, 0)} ${number}\nbootstrap: 0\n${lines}#vwend\n`,
    );
    return this;
  }

  /** Whether the guard delays MariaDB's start until the peers' state changes. */
  isStartDelayed(): boolean {
    return this.run("galera-guard.sh start").status === STILL_WAITING_EXIT_CODE;
  }

  /** Runs the guard. Returns "bootstraps" if it decides to bootstrap, and otherwise its output. */
  tryBootstrap(): string {
    const { status, stdout, stderr } = this.run("galera-guard.sh start");
    return status === 0 && existsSync(join(this.root, "run/ha-cluster-founds")) ? "bootstraps" : stdout + stderr;
  }

  /** Recovers the position for the status service, as the guard does after waiting for missing nodes. */
  recoverPosition(): void {
    this.run(". common.sh; . galera-history.sh; history_recover_position");
  }

  /** The lines that this node's status service sends to other nodes, after the first one. */
  statusLines(): string[] {
    return this.run(`ask.sh http ${this.address}`).stdout.trimEnd().split("\n").slice(1);
  }

  /** Copies another node's bootstrap records, as a state transfer would. */
  copyBootstrapRecords(from: FakeGaleraNode): void {
    cpSync(join(from.root, "var/lib/mysql/ha_cluster"), join(this.root, "var/lib/mysql/ha_cluster"), {
      recursive: true,
    });
  }

  /** Runs the scripts that systemd runs before and after starting MariaDB. Returns "starts" or the guard's error. */
  start({ bootstrap = false } = {}): string {
    const guard = this.run("galera-guard.sh start", bootstrap ? { _WSREP_NEW_CLUSTER: "--wsrep-new-cluster" } : {});
    if (guard.status !== 0) return guard.stderr;
    this.setRunning(0);
    const started = this.run("galera-started.sh");
    assert.equal(started.status, 0, started.stderr);
    return "starts";
  }

  /** Returns "ACTION: REASON" for the decision that the node would make at boot. */
  decideAtBoot(): string {
    const { stdout, stderr } = this.run(
      ". common.sh; . galera-history.sh; history_choose_start_action silent; echo $START_ACTION: $WAIT_REASON",
    );
    return stdout + stderr;
  }

  private run(command: string, extraEnv: Record<string, string> = {}): SpawnSyncReturns<string> {
    const bin = join(this.root, "bin");
    const env = { ...process.env, HERE: bin, ROOT: this.root, PATH: `${bin}:${process.env["PATH"]!}`, ...extraEnv };
    return spawnSync("sh", ["-euc", command], { encoding: "utf8", env });
  }
}
