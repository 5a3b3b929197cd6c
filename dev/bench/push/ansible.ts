import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ROOT } from "../../harness/lab/paths.ts";
import { exec, execOrThrow } from "../../../clients/process/exec.ts";
import { type BenchmarkServer, type BenchmarkInventory, writeFileTree } from "./files.ts";
import { type ConfigVariant, applyConfigVariant } from "./variant.ts";

const PUSH_BENCH_DIRECTORY = join(ROOT, "dev/bench/push");
const INVENTORY_GROUP_BY_ROLE = {
  "load-balancer": "load_balancers",
  database: "databases",
  witness: "witnesses",
  store: "stores",
  storage: "storage",
  "app-server": "app_servers",
} as const;

/** Runs ansible-playbook with a generated virtualenv, inventory, SSH configuration and server files. */
export class AnsibleRunner {
  private readonly bin: string;
  private readonly folder: string;
  private readonly targets: BenchmarkInventory;

  private constructor(bin: string, folder: string, targets: BenchmarkInventory) {
    this.bin = bin;
    this.folder = folder;
    this.targets = targets;
  }

  static async open(targets: BenchmarkInventory, variants: readonly ConfigVariant[]): Promise<AnsibleRunner> {
    const environment = await execOrThrow(
      "/usr/bin/python3",
      ["-m", "cloudlab.install", join(PUSH_BENCH_DIRECTORY, "requirements.txt")],
      {
        env: { ...process.env, PYTHONPATH: join(ROOT, "dev/lab") },
      },
    );
    const ansible = new AnsibleRunner(
      join(environment.trim(), "bin"),
      mkdtempSync(join(tmpdir(), "ha-bench-")),
      targets,
    );
    ansible.writeSshConfig();
    for (const variant of variants) ansible.writeVariant(variant);
    return ansible;
  }

  async version(): Promise<string> {
    return (await execOrThrow(join(this.bin, "ansible-playbook"), ["--version"])).split("\n")[0]!;
  }

  /** Deploys one variant of the configuration files with Ansible. `args` are passed on to ansible-playbook. */
  async push(variant: ConfigVariant, args: readonly string[] = []): Promise<string> {
    return execOrThrow(
      join(this.bin, "ansible-playbook"),
      [
        "--inventory",
        join(this.folder, variant, "inventory.json"),
        ...args,
        join(PUSH_BENCH_DIRECTORY, "playbook", "site.yml"),
      ],
      {
        env: {
          ...process.env,
          ANSIBLE_CONFIG: join(PUSH_BENCH_DIRECTORY, "playbook", "ansible.cfg"),
          ANSIBLE_HOME: join(this.folder, "home"),
          ANSIBLE_SSH_ARGS: `-F ${join(this.folder, "ssh_config")} -o ControlMaster=auto -o ControlPersist=60s`,
          // Escape % in the SSH control path, because Ansible applies Python's % formatting to it.
          ANSIBLE_SSH_CONTROL_PATH: this.controlPath().replace("%", "%%"),
          LC_ALL: "C.UTF-8",
        },
      },
    );
  }

  /** Closes the persistent SSH connections, so that every run starts without any. */
  async disconnect(): Promise<void> {
    for (const { hostname } of this.targets.machines)
      await exec("ssh", ["-F", join(this.folder, "ssh_config"), "-O", "exit", hostname]);
  }

  async close(): Promise<void> {
    await this.disconnect();
    rmSync(this.folder, { recursive: true, force: true });
  }

  private controlPath(): string {
    return join(this.folder, "%C");
  }

  private writeSshConfig(): void {
    const { clientKey, hostKeys, machines, sshUser } = this.targets;
    const [key, knownHosts] = [join(this.folder, "key"), join(this.folder, "known_hosts")];
    writeFileSync(key, clientKey, { mode: 0o600 });
    writeFileSync(knownHosts, machines.map(({ hostname }) => `${hostname} ${hostKeys[hostname]!}\n`).join(""));
    const hosts = machines.map(
      (machine) => `Host ${machine.hostname}
  HostName ${machine.address}
  HostKeyAlias ${machine.hostname}
${this.proxyJumpLine(machine)}
`,
    );
    const config = `${hosts.join("")}Host *
  User ${sshUser}
  IdentityFile ${key}
  IdentitiesOnly yes
  UserKnownHostsFile ${knownHosts}
  GlobalKnownHostsFile /dev/null
  StrictHostKeyChecking yes
  ControlMaster auto
  ControlPath ${this.controlPath()}
  ControlPersist 60
`;
    writeFileSync(join(this.folder, "ssh_config"), config, { mode: 0o600 });
  }

  private proxyJumpLine({ role, datacenter }: BenchmarkServer): string {
    if (role === "load-balancer") return "";
    const balancer = this.targets.machines.find(
      (each) => each.role === "load-balancer" && each.datacenter === datacenter,
    );
    return `  ProxyJump ${balancer!.hostname}\n`;
  }

  private writeVariant(variant: ConfigVariant): void {
    const folder = join(this.folder, variant);
    const machines = this.targets.machines.map((machine) => ({
      ...machine,
      files: machine.files.map((file) => applyConfigVariant(file, variant)),
    }));
    mkdirSync(folder, { mode: 0o700 });
    writeFileTree(folder, machines);
    const group = (role: BenchmarkServer["role"]): object => ({
      hosts: Object.fromEntries(
        machines
          .filter((machine) => machine.role === role)
          .map((machine) => [machine.hostname, buildAnsibleHostVariables(machine)] as const),
      ),
    });
    const children = Object.fromEntries(
      (Object.keys(INVENTORY_GROUP_BY_ROLE) as (keyof typeof INVENTORY_GROUP_BY_ROLE)[]).map(
        (role) => [INVENTORY_GROUP_BY_ROLE[role], group(role)] as const,
      ),
    );
    const inventory = { all: { vars: { tree: `${folder}/{{ inventory_hostname }}` }, children } };
    writeFileSync(join(folder, "inventory.json"), JSON.stringify(inventory, undefined, 2));
  }
}

/**
 * Lists the files that vary between ha-cluster releases as host variables, so that the playbook need not hard-code
 * them.
 */
function buildAnsibleHostVariables({ address, files }: BenchmarkServer): object {
  const filesUnder = (folder: string): string[] =>
    files.filter(({ path }) => path.startsWith(folder)).map(({ path }) => path.slice(folder.length));
  const unitFiles = filesUnder("/etc/systemd/system/");
  const tables = filesUnder("/etc/ha-cluster/").filter(
    (path) => !/^(addresses|relay.*|galera|app\.env|secrets\/.*)$/.test(path),
  );
  return {
    address,
    unit_files: unitFiles,
    units: [...new Set(unitFiles.map((path) => path.replace(/\.d\/.*$/, "")))],
    tables,
    relay: filesUnder("/etc/ha-cluster/relay").map((rest) => `relay${rest}`),
  };
}
