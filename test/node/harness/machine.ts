import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, isAbsolute, join } from "node:path";
import { readScripts } from "./bundles";
import { limitCgroup, makeCgroup, removeCgroup, weighCgroup } from "./cgroup";
import { findImage } from "./image";
import type { ExecOptions } from "../../../clients/exec";
import { ROOT } from "../../../clients/lab/paths";
import { until } from "../../../clients/poll";
import type { Role } from "../../../core/plan/servers";
import { type Result, may, must, run } from "./shell";

const NSPAWN = join(ROOT, "lab", "cloudlab", "hypervisor", "nspawn.sh");

/** What the tests start by pushes alone; a machine starts with them off unless it says otherwise. */
const DAEMONS = ["keepalived", "haproxy", "mariadb", "nftables", "garb", "cloud-init"];

/** A Debian with its own systemd under systemd-nspawn, in a network namespace. */
export class Machine {
  private process?: ChildProcess;
  private leader = 0;

  constructor(
    readonly name: string,
    readonly namespace: string,
    private readonly legs: string[],
    private readonly directory: string,
  ) {}

  private get root(): string {
    return join(this.directory, "root");
  }

  /** Whose scripts it has; its name says it. */
  private get role(): Role {
    if (this.name.startsWith("store")) return "store";
    return this.name.startsWith("lb") ? "load-balancer" : this.name.startsWith("db") ? "database" : "app-server";
  }

  /** `enabled`: daemons that already run, as after an installation that nobody held back. */
  async boot(enabled: string[], image?: string): Promise<void> {
    const [upper, work] = [join(this.directory, "upper"), join(this.directory, "work")];
    for (const path of [upper, work, this.root]) mkdirSync(path, { recursive: true });
    const bare = image !== undefined && isAbsolute(image);
    const layers = `lowerdir=${bare ? image : findImage(image)},upperdir=${upper},workdir=${work},volatile`;
    must("mount", "-t", "overlay", "overlay", "-o", layers, this.root);
    if (!bare) must("chroot", this.root, "systemctl", "-q", "disable", ...DAEMONS);
    if (enabled.length > 0) must("chroot", this.root, "systemctl", "-q", "enable", ...enabled);
    this.write("/etc/cloud/cloud-init.disabled", "");
    this.hasScripts();
    this.start();
    await this.reached("multi-user.target");
  }

  /** Those of one tier alone, as the program brings them; or of all tiers of its role. */
  hasScripts(tier?: string): void {
    rmSync(join(this.root, "opt/ha-cluster"), { recursive: true, force: true });
    for (const [name, text] of Object.entries(readScripts(this.role, tier)))
      this.write(`/opt/ha-cluster/${name}`, text, 0o755);
  }

  /** See {@link limitCgroup}. */
  hasMemory(most: string): void {
    limitCgroup(this.directory, most);
  }

  private start(): void {
    const console = openSync(join(this.directory, "console"), "a");
    const joins = makeCgroup(this.directory).map((procs) => `echo $$ >${procs}`);
    this.process = spawn(
      "sh",
      [
        ...["-ec", `${joins.join("\n")}\nexec "$@"`, "sh"],
        ...[NSPAWN, this.root, this.namespace, this.name, `--machine=${this.namespace}`, "--console=pipe"],
      ],
      {
        stdio: ["ignore", console, console],
        detached: true, // a Ctrl-C is for the tests, which then clear away
        env: { PATH: process.env["PATH"] },
      },
    );
    writeFileSync(join(this.directory, "pid"), `${this.process.pid}`);
    this.process.unref();
  }

  private async reached(target: string): Promise<void> {
    let words = "";
    const started = async () => {
      this.leader = leaderOf(this.process!.pid!);
      if (this.leader === 0) return false;
      const { text } = await this.run(`systemctl is-active ${target} || systemctl list-jobs`);
      words = text;
      return text === "active\n";
    };
    await until(`${target} reached by ${this.name}`, started, Boolean, { seconds: 30 }).catch((error: unknown) => {
      throw new Error(`${String(error)}\n${words}\n${readFileSync(join(this.directory, "console"), "utf8")}`);
    });
  }

  /**
   * For one that has to keep up with an open-loop client, which has the highest priority itself. haproxy does TLS handshakes when it has nothing
   * else to do: with an equal share of two processors beside other tests they queue up for half a minute, while plain HTTP is answered.
   */
  async keepUp(): Promise<void> {
    weighCgroup(this.directory, 4);
    await this.output("renice -n -5 -p $(ps -L -o tid= -C haproxy)");
  }

  /** As if the plug was pulled. */
  powerOff(): void {
    // First of all: the kernel would say goodbye on behalf of the processes that are killed.
    for (const leg of this.legs) must("ip", "-n", this.namespace, "link", "set", leg, "down");
    this.kill();
    // A machine that starts finds its interfaces bare, and none of its own making.
    for (const leg of this.legs) must("ip", "-n", this.namespace, "addr", "flush", "dev", leg);
    may("ip", "-n", this.namespace, "link", "del", "ha-relay");
    for (const family of ["-4", "-6"]) {
      for (const table of ["6801", "6802", "6811"]) {
        may("ip", family, "-n", this.namespace, "rule", "del", "pref", table);
        may("ip", family, "-n", this.namespace, "route", "flush", "table", table);
      }
    }
    must("ip", "netns", "exec", this.namespace, "nft", "flush", "ruleset");
  }

  /** As if its hypervisor held it: nothing runs, and no packet comes or goes. By signals, as what a cgroup v1 has frozen can't be killed. */
  async freeze(): Promise<void> {
    const chains = ["input", "output"].map(
      (hook) => `chain ${hook} { type filter hook ${hook} priority 0; policy drop; };`,
    );
    process.kill(this.leader, "SIGSTOP");
    await this.output(`nft 'table inet frozen { ${chains.join(" ")} }' && kill -STOP -1`);
  }

  async thaw(): Promise<void> {
    await this.output("nft delete table inet frozen && kill -CONT -1");
    process.kill(this.leader, "SIGCONT");
  }

  /** Starts again from its disk; its services may still be starting. */
  async powerOn(): Promise<void> {
    this.start();
    await this.reached("basic.target");
  }

  /** A shell command as root, from outside: quick, with all of the host's rights. */
  run(script: string, input: ExecOptions["input"] = "", echo?: ExecOptions["echo"]): Promise<Result> {
    return run([...this.enter(), "sh", "-c", script], input, undefined, echo);
  }

  /** The same, but must succeed; its output. */
  async output(script: string): Promise<string> {
    const result = await this.run(script);
    if (result.code !== 0) throw new Error(`${this.name}: ${script}: ${result.text}`);
    return result.stdout.trim();
  }

  /** A push as SSH brings it: a child of the machine's own systemd, with a machine's rights only. */
  push(role: string, bundle: "files" | "secrets", text: string): Promise<Result> {
    return this.script(["push.sh", role, bundle], text);
  }

  /** The same of updates, see core/scripts/push/patch.sh. */
  patch(role: string, ...words: string[]): Promise<Result> {
    return this.script(["patch.sh", role, ...words]);
  }

  private script([name, ...words]: [name: string, ...words: string[]], input = ""): Promise<Result> {
    const command = ["timeout", "-k", "10", "300", `/opt/ha-cluster/${name}`, ...words];
    return run([...this.enter(), "systemd-run", "-q", "--pipe", "--wait", "--collect", ...command], input, 320);
  }

  /** Has it see a folder of the host. By open_tree(2) and move_mount(2), so that the host has no mount to clear away. */
  async mount(folder: string, at: string): Promise<void> {
    await this.output(`mkdir -p ${at}`);
    const open = "my $from = shift; exec @ARGV, syscall(428, -100, $from, 1)";
    const move = 'my ($to, $tree, $none) = (@ARGV, ""); syscall(429, 0 + $tree, $none, -100, $to, 4) == 0 or die $!';
    must("perl", "-e", open, folder, ...this.enter(), "perl", "-e", move, at);
  }

  private enter(): string[] {
    const environment = ["env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8"];
    return ["nsenter", "-t", `${this.leader}`, "-m", "-u", "-i", "-n", "-p", "--", ...environment];
  }

  /** Before boot only: a running machine is written to from inside. */
  private write(path: string, text: string, mode = 0o644): void {
    mkdirSync(dirname(join(this.root, path)), { recursive: true });
    writeFileSync(join(this.root, path), text, { mode });
  }

  kill(): void {
    killMachine(this.directory);
  }
}

/** The machine's own init: the one child of its nspawn process; 0 while there is none. */
function leaderOf(pid: number): number {
  const children = `/proc/${pid}/task/${pid}/children`;
  return existsSync(children) ? Number(readFileSync(children, "utf8").trim().split(" ")[0]) : 0;
}

/** Ends the machine in `directory` by its own pid; nspawn goes with its init. Waits until both are gone. */
export function killMachine(directory: string): void {
  const file = join(directory, "pid");
  if (!existsSync(file)) return;
  const pid = Number(readFileSync(file, "utf8"));
  const commandLine = `/proc/${pid}/cmdline`;
  const ours = () => existsSync(commandLine) && readFileSync(commandLine, "utf8").includes(directory);
  if (ours()) process.kill(leaderOf(pid) || pid, "SIGKILL");
  const deadline = Date.now() + 10_000;
  while (ours() && Date.now() < deadline) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
  removeCgroup(directory);
}
