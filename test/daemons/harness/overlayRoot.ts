import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { execFileSync, spawnSync } from "node:child_process";
import { Daemon } from "./daemon.ts";
import { temporaryFolder } from "../../support/folder.ts";

export interface ChrootResult {
  status: number | null;
  output: string;
}

/** A writable overlay of a root file system, in which its daemons can be run with chroot. */
export class OverlayRoot {
  private readonly folder = temporaryFolder();
  private readonly root = join(this.folder.path, "root");

  constructor(lower: string) {
    const [upper, work] = [join(this.folder.path, "upper"), join(this.folder.path, "work")];
    for (const path of [this.root, upper, work]) mkdirSync(path);
    // Without `volatile`, unmounting syncs the host's whole file system.
    const layers = `lowerdir=${lower},upperdir=${upper},workdir=${work},volatile`;
    execFileSync("mount", ["-t", "overlay", "overlay", "-o", layers, this.root]);
  }

  write(path: string, text: string, mode = 0o644): void {
    mkdirSync(dirname(join(this.root, path)), { recursive: true });
    writeFileSync(join(this.root, path), text, { mode });
  }

  read(path: string): string {
    return readFileSync(join(this.root, path), "utf8");
  }

  /** Returns the host path of a file in the overlay. */
  hostPath(path: string): string {
    return join(this.root, path);
  }

  /** Starts a foreground program in a new network namespace, after running the `setUp` commands there. */
  start(command: string, ...setUp: string[]): Daemon {
    const proc = join(this.root, "proc"); // keepalived reads a copy of its configuration through /proc/self/fd
    mkdirSync(proc, { recursive: true });
    return new Daemon([
      "ip link set lo up",
      ...setUp,
      `mount --bind /proc ${proc}`,
      `exec chroot ${this.root} ${command}`,
    ]);
  }

  /** Runs a command in the overlay, in a new network namespace with the interfaces that the rendered files use. */
  run(command: string): ChrootResult {
    const links = [
      ["eth0", "eth1"],
      ["ens3", "ens4"],
      ["ha-relay", "other"],
    ].map(([one, other]) => `ip link add ${one} type veth peer name ${other}`);
    const script = [...links, `exec chroot ${this.root} ${command}`].join("\n");
    const { status, stdout, stderr } = spawnSync("unshare", ["--net", "sh", "-ec", script], { encoding: "utf8" });
    return { status, output: command.startsWith("mariadbd") ? stderr : stdout + stderr };
  }

  remove(): void {
    execFileSync("umount", [this.root]);
    this.folder.remove();
  }
}
