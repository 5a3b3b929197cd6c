import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, mkdirSync, openSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, isAbsolute, join } from "node:path";
import { readScripts } from "./bundles.ts";
import {
  setCgroupMemoryLimit,
  createCgroup,
  readCgroupCpuSeconds,
  removeCgroup,
  scaleCgroupCpuWeight,
} from "./cgroup.ts";
import { findImage } from "./image.ts";
import type { ExecOptions } from "../../../clients/process/exec.ts";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { until } from "../../../clients/process/poll.ts";
import type { Role } from "../../../core/plan/servers.ts";
import { type ShellResult, runIgnoringFailure, runSyncOrThrow, run } from "./shell.ts";

const NSPAWN = join(ROOT, "dev/lab/cloudlab/hypervisor/nspawn.sh");

/** Services that are disabled at boot unless a test enables them, so that only a push starts them. */
const DAEMONS = ["keepalived", "haproxy", "mariadb", "nftables", "garb", "cloud-init"];

/** The tests need none of these, and they would run on every `systemctl daemon-reload`. */
const UNUSED_GENERATORS = [
  ...["cryptsetup", "debug", "getty", "gpt-auto", "hibernate-resume", "integritysetup"],
  ...["rc-local", "run", "system-update", "sysv", "veritysetup"],
].map((name) => `systemd-${name}-generator`);

/** Overrides MariaDB's automatic sizes, because a test machine sees all of the host's memory and disk. */
export const SMALL_MARIADB_FILE = "/etc/mysql/conf.d/test-machine.cnf";
const SMALL_MARIADB_OPTIONS = `[mysqld]
innodb_buffer_pool_size = 128M
innodb_log_file_size = 96M
[ha-cluster]
write_set_cache = 128
`;

const OWN_DISK = "disk";

/** How systemd-nspawn ends when its machine reboots. */
const REBOOT_EXIT_CODE = 133;

/** A killed guest's network namespace lingers while it has sockets, and would keep its interfaces and addresses. */
const UNPLUG_GUESTS = `[ ! -d /sys/class/net/ha-br ] || for pid in $(pgrep -d , -f '^.lxc monitor' | xargs -r pgrep -P); do
  for link in eth0 eth1; do nsenter -n -t $pid ip link del $link; done
done`;

/** A Debian container that runs its own systemd under systemd-nspawn, in a network namespace. */
export class Machine {
  private process?: ChildProcess;
  private initPid = 0;
  readonly name: string;
  readonly namespace: string;
  private readonly interfaces: string[];
  private readonly directory: string;

  constructor(name: string, namespace: string, interfaces: string[], directory: string) {
    this.name = name;
    this.namespace = namespace;
    this.interfaces = interfaces;
    this.directory = directory;
  }

  private get root(): string {
    return join(this.directory, "root");
  }

  /** The role is derived from the machine's name, and determines which scripts are installed. */
  private get role(): Role {
    if (this.name.startsWith("store")) return "store";
    return this.name.startsWith("lb") ? "load-balancer" : this.name.startsWith("db") ? "database" : "app-server";
  }

  /** @param enabled daemons to start at boot, as after a default package installation */
  async boot(enabled: string[], image?: string): Promise<void> {
    const bare = image !== undefined && isAbsolute(image);
    this.mountDisk(bare ? image : findImage(image));
    if (!bare) this.disableUnusedServices();
    if (enabled.length > 0) runSyncOrThrow("chroot", this.root, "systemctl", "-q", "enable", ...enabled);
    this.write("/etc/cloud/cloud-init.disabled", "");
    // Without cloud-init, sshd has no host key until a test generates one.
    this.write(
      "/etc/systemd/system/ssh.service.d/test.conf",
      "[Unit]\nConditionPathExistsGlob=/etc/ssh/ssh_host_*_key\n",
    );
    if (!bare) this.write(SMALL_MARIADB_FILE, SMALL_MARIADB_OPTIONS);
    this.installScripts();
    this.start();
    await this.waitForTarget("multi-user.target");
  }

  /** Boots an image as a hypervisor would, with nothing added but `files`. Wipes the disk of an earlier installation. */
  async install(image: string, files: Record<string, string>, diskSize?: string): Promise<void> {
    if (existsSync(this.root)) {
      this.powerOff();
      runSyncOrThrow("umount", "--lazy", this.root);
      runIgnoringFailure("umount", "--lazy", join(this.directory, OWN_DISK));
      rmSync(this.directory, { recursive: true });
    }
    if (diskSize) this.createOwnDisk(diskSize);
    this.mountDisk(image);
    for (const [path, text] of Object.entries(files)) this.write(path, text);
    this.start();
    await this.waitForTarget("cloud-init.target", 300);
  }

  /** Gives the machine a file system of its own, which {@link hangDisk} needs. Use only before boot. */
  createOwnDisk(size = "20G"): void {
    const [disk, image] = [join(this.directory, OWN_DISK), join(this.directory, "disk.img")];
    mkdirSync(disk, { recursive: true });
    runSyncOrThrow("mkfs.ext4", "-q", "-O", "^has_journal", "-T", "largefile", image, size);
    runSyncOrThrow("mount", "-o", "loop,noinit_itable", image, disk);
  }

  /** Blocks every write to the disk, as when a cloud volume hangs. */
  hangDisk(): void {
    const disk = join(this.directory, OWN_DISK);
    // Given any other folder, fsfreeze would freeze the host's file system.
    runSyncOrThrow("mountpoint", "-q", disk);
    runSyncOrThrow("fsfreeze", "--freeze", disk);
  }

  resumeDisk(): void {
    runSyncOrThrow("fsfreeze", "--unfreeze", join(this.directory, OWN_DISK));
  }

  private mountDisk(image: string): void {
    const disk = existsSync(join(this.directory, OWN_DISK)) ? join(this.directory, OWN_DISK) : this.directory;
    const [upper, work] = [join(disk, "upper"), join(disk, "work")];
    for (const path of [upper, work, this.root]) mkdirSync(path, { recursive: true });
    const layers = `lowerdir=${image},upperdir=${upper},workdir=${work},volatile`;
    runSyncOrThrow("mount", "-t", "overlay", "overlay", "-o", layers, this.root);
  }

  private disableUnusedServices(): void {
    runSyncOrThrow("env", "SYSTEMCTL_SKIP_SYSV=1", "chroot", this.root, "systemctl", "-q", "disable", ...DAEMONS);
    const overrides = join(this.root, "etc/systemd/system-generators");
    mkdirSync(overrides, { recursive: true });
    for (const name of UNUSED_GENERATORS) symlinkSync("/dev/null", join(overrides, name));
  }

  /** Installs the scripts for one tier, as a deployment does, or by default for all tiers of the machine's role. */
  installScripts(tier?: string): void {
    rmSync(join(this.root, "opt/ha-cluster"), { recursive: true, force: true });
    for (const [name, text] of Object.entries(readScripts(this.role, tier)))
      this.write(`/opt/ha-cluster/${name}`, text, 0o755);
  }

  /** See {@link setCgroupMemoryLimit}. */
  setMemoryLimit(limit: string): void {
    setCgroupMemoryLimit(this.directory, limit);
  }

  readCpuSeconds(): number {
    return readCgroupCpuSeconds(this.directory);
  }

  private start(): void {
    const console = openSync(join(this.directory, "console"), "a");
    const cgroupJoinCommands = createCgroup(this.directory).map((procs) => `echo $$ >${procs}`);
    this.process = spawn(
      "sh",
      [
        ...["-ec", `${cgroupJoinCommands.join("\n")}\nexec "$@"`, "sh"],
        ...[NSPAWN, this.root, this.namespace, this.name, `--machine=${this.namespace}`, "--console=pipe"],
      ],
      {
        stdio: ["ignore", console, console],
        detached: true, // Ctrl-C must reach only the test process, which then cleans up
        env: { PATH: process.env["PATH"] },
      },
    );
    writeFileSync(join(this.directory, "pid"), `${this.process.pid}`);
    this.process.unref();
    this.process.once("exit", (code) => {
      if (code !== REBOOT_EXIT_CODE) return;
      this.powerOff();
      void this.powerOn();
    });
  }

  private async waitForTarget(target: string, seconds = 30): Promise<void> {
    let lastOutput = "";
    const started = async () => {
      this.initPid = findInitPid(this.process!.pid!);
      if (this.initPid === 0) return false;
      const { text } = await this.run(`systemctl is-active ${target} || systemctl list-jobs`);
      lastOutput = text;
      return text === "active\n";
    };
    await until(`${target} reached by ${this.name}`, started, Boolean, { seconds }).catch((error: unknown) => {
      throw new Error(`${String(error)}\n${lastOutput}\n${readFileSync(join(this.directory, "console"), "utf8")}`);
    });
  }

  /**
   * Lets HAProxy keep up with an open-loop client that runs at the highest priority. HAProxy handles TLS handshakes
   * only when it is otherwise idle. If it shares two cores equally with other tests, handshakes queue for half a minute
   * while plain HTTP is still served.
   */
  async raiseCpuPriority(): Promise<void> {
    scaleCgroupCpuWeight(this.directory, 4);
    await this.output("renice -n -5 -p $(ps -L -o tid= -C haproxy)");
  }

  /** Simulates a power loss. */
  powerOff(): void {
    // Take the links down first, or the kernel would send FIN or RST for the killed processes' connections.
    for (const leg of this.interfaces) runSyncOrThrow("ip", "-n", this.namespace, "link", "set", leg, "down");
    if (this.name.startsWith("host-")) runIgnoringFailure(...this.nsenterCommand(), "sh", "-c", UNPLUG_GUESTS);
    this.kill();
    // The namespace outlives the machine, so reset its network state as a reboot would.
    for (const leg of this.interfaces) runSyncOrThrow("ip", "-n", this.namespace, "addr", "flush", "dev", leg);
    for (const link of ["ha-relay", "ha-br", "ha-vx"])
      runIgnoringFailure("ip", "-n", this.namespace, "link", "del", link);
    for (const family of ["-4", "-6"]) {
      for (const table of ["6801", "6802", "6811"]) {
        runIgnoringFailure("ip", family, "-n", this.namespace, "rule", "del", "pref", table);
        runIgnoringFailure("ip", family, "-n", this.namespace, "route", "flush", "table", table);
      }
    }
    runSyncOrThrow("ip", "netns", "exec", this.namespace, "nft", "flush", "ruleset");
  }

  /**
   * Simulates a paused VM: no process runs, and all packets are dropped. Uses signals, because processes in a frozen v1
   * cgroup cannot be killed.
   */
  async freeze(): Promise<void> {
    const chains = ["input", "output"].map(
      (hook) => `chain ${hook} { type filter hook ${hook} priority 0; policy drop; };`,
    );
    process.kill(this.initPid, "SIGSTOP");
    await this.output(`nft 'table inet frozen { ${chains.join(" ")} }' && kill -STOP -1`);
  }

  async thaw(): Promise<void> {
    await this.output("nft delete table inet frozen && kill -CONT -1");
    process.kill(this.initPid, "SIGCONT");
  }

  /** Starts again from its disk; its services may still be starting. */
  async powerOn(): Promise<void> {
    this.start();
    await this.waitForTarget("basic.target");
  }

  /** Runs a shell command as root through nsenter. This is fast, and keeps all of the host's capabilities. */
  run(
    script: string,
    input: ExecOptions["input"] = "",
    echo?: ExecOptions["echo"],
    timeoutSeconds?: number,
  ): Promise<ShellResult> {
    return run([...this.nsenterCommand(), "sh", "-c", script], input, timeoutSeconds, echo);
  }

  /** Like {@link run}, but throws on failure and returns the trimmed standard output. */
  async output(script: string): Promise<string> {
    const result = await this.run(script);
    if (result.code !== 0) throw new Error(`${this.name}: ${script}: ${result.text}`);
    return result.stdout.trim();
  }

  /** Runs a push as it would run over SSH: under the machine's systemd, with only the machine's capabilities. */
  push(role: string, bundle: "files" | "secrets" | "packages", text: string): Promise<ShellResult> {
    return this.script(["push.sh", role, bundle], text);
  }

  /** Runs core/push/server/patch.sh in the same way as a push. */
  patch(role: string, ...args: string[]): Promise<ShellResult> {
    return this.script(["patch.sh", role, ...args]);
  }

  private script([name, ...args]: [name: string, ...words: string[]], input = ""): Promise<ShellResult> {
    const command = ["timeout", "-k", "10", "300", `/opt/ha-cluster/${name}`, ...args];
    return run(
      [...this.nsenterCommand(), "systemd-run", "-q", "--pipe", "--wait", "--collect", ...command],
      input,
      320,
    );
  }

  /** Mounts a host folder in the machine. open_tree(2) and move_mount(2) leave no mount to clean up on the host. */
  async mount(folder: string, at: string): Promise<void> {
    await this.output(`mkdir -p ${at}`);
    const open = "my $from = shift; exec @ARGV, syscall(428, -100, $from, 1)";
    const move = 'my ($to, $tree, $none) = (@ARGV, ""); syscall(429, 0 + $tree, $none, -100, $to, 4) == 0 or die $!';
    runSyncOrThrow("perl", "-e", open, folder, ...this.nsenterCommand(), "perl", "-e", move, at);
  }

  private nsenterCommand(): string[] {
    const environment = ["env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8"];
    return ["nsenter", "-t", `${this.initPid}`, "-m", "-u", "-i", "-n", "-p", "--", ...environment];
  }

  /** Use only before boot. Files of a running machine must be written from inside it. */
  write(path: string, text: string, mode = 0o644): void {
    mkdirSync(dirname(join(this.root, path)), { recursive: true });
    writeFileSync(join(this.root, path), text, { mode });
  }

  kill(): void {
    killMachine(this.directory);
  }
}

/** Returns the PID of the machine's init, the only child of its nspawn process, or 0 if there is none. */
function findInitPid(pid: number): number {
  const children = `/proc/${pid}/task/${pid}/children`;
  return existsSync(children) ? Number(readFileSync(children, "utf8").trim().split(" ")[0]) : 0;
}

/** Kills the init of the machine in `directory` by PID, which also ends nspawn. Waits until both have exited. */
export function killMachine(directory: string): void {
  const file = join(directory, "pid");
  if (!existsSync(file)) return;
  // A process that waits for a hung disk cannot be killed.
  if (existsSync(join(directory, OWN_DISK, "upper")))
    runIgnoringFailure("fsfreeze", "--unfreeze", join(directory, OWN_DISK));
  const pid = Number(readFileSync(file, "utf8"));
  const commandLine = `/proc/${pid}/cmdline`;
  const isMachineRunning = () => existsSync(commandLine) && readFileSync(commandLine, "utf8").includes(directory);
  if (isMachineRunning()) process.kill(findInitPid(pid) || pid, "SIGKILL");
  const deadline = Date.now() + 10_000;
  while (isMachineRunning() && Date.now() < deadline) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
  removeCgroup(directory);
}
