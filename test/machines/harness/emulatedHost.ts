import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";
import { installOnHostUnless } from "../../cloud/examples/downloads.ts";
import { buildImage, findImage } from "./image.ts";
import { run, type ShellResult } from "./shell.ts";

const ADDRESS = "192.0.2.15";

/** As in dev/lab/cloudlab/hypervisor/qemu.py, which has the reasons. */
const EMULATION_PARAMETERS =
  "norandmaps mitigations=off init_on_alloc=0 audit=0 cryptomgr.notests no_timer_check tsc=reliable clearcpuid=cx16";

/** sshd generates its own keys on a first boot. Its socket unit, which Debian leaves off, would be enabled too. */
const WITHOUT_CLOUD_INIT =
  "cloud-init=disabled systemd.condition_first_boot=1 systemd.firstboot=off systemd.mask=ssh.socket";

/** Debian 13 with its own kernel, under QEMU. It has no network but the test's SSH connection. */
export class EmulatedHost {
  private readonly folder = mkdtempSync("/var/tmp/ha-cluster-emulated-");
  private process?: ChildProcess;
  private port = 0;

  /** @param files a folder whose contents the machine gets on a second disk, with the label `files` */
  async boot(files: string): Promise<void> {
    await buildImage("debian-13-genericcloud");
    const image = findImage("stock");
    const prepare = `${installOnHostUnless("hash qemu-img qemu-system-x86_64", "qemu-system-x86 qemu-utils")}
      ssh-keygen -q -t ed25519 -N '' -f key
      qemu-img create -q -f qcow2 -F raw -b ${image}/root.img root.qcow2 30G
      mkfs.ext4 -q -L files -d ${files} files.img 2G`;
    await execOrThrow("bash", ["-ec", prepare], { cwd: this.folder, timeout: 600_000 });
    const listener = createServer().listen(0, "127.0.0.1");
    await once(listener, "listening");
    this.port = (listener.address() as AddressInfo).port;
    listener.close();
    const key = readFileSync(join(this.folder, "key.pub"), "utf8").split(" ")[1]!;
    const parameters = `root=/dev/vda1 rw console=ttyS0 ${WITHOUT_CLOUD_INIT} ${EMULATION_PARAMETERS} net.ifnames=0 lab.interface=eth0 lab.address=${ADDRESS}/24 lab.key=${key}`;
    const options = `--pdeathsig KILL qemu-system-x86_64 -accel tcg,tb-size=1024 -smp 2 -m 4096 -nodefaults -display none
      -serial stdio -kernel ${image}/vmlinuz -initrd ${image}/initrd.img -device virtio-rng-pci
      -drive if=virtio,cache=unsafe,file=root.qcow2 -drive if=virtio,format=raw,file=files.img
      -nic user,model=virtio-net-pci,restrict=on,ipv6=off,net=192.0.2.0/24,hostfwd=tcp:127.0.0.1:${this.port}-${ADDRESS}:22`;
    const log = openSync(join(this.folder, "console"), "a");
    this.process = spawn("setpriv", [...options.split(/\s+/), "-append", parameters], {
      cwd: this.folder,
      stdio: ["ignore", log, log],
    });
    await this.waitFor("growpart /dev/vda 1; resize2fs /dev/vda1");
  }

  run(script: string, input = "", timeoutSeconds = 1800): Promise<ShellResult> {
    const options = `-F none -i ${this.folder}/key -p ${this.port} -o BatchMode=yes -o ConnectTimeout=60 -o LogLevel=ERROR
      -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o ServerAliveInterval=20`;
    return run(["ssh", ...options.split(/\s+/), "root@127.0.0.1", script], input, timeoutSeconds);
  }

  /** Like {@link run}, but stops at the first failure, throws, and returns the trimmed standard output. */
  async output(script: string, input = ""): Promise<string> {
    const { code, stdout, text } = await this.run(`set -e\n${script}`, input);
    if (code !== 0) throw new Error(`${script}\n${text}`);
    return stdout.trim();
  }

  async waitFor(script: string): Promise<void> {
    await until(
      script,
      () => this.run(script, "", 120),
      ({ code }) => code === 0,
      { seconds: 600, intervalMs: 5000 },
    );
  }

  close(): void {
    this.process?.kill("SIGKILL");
    rmSync(this.folder, { recursive: true, force: true });
  }
}
