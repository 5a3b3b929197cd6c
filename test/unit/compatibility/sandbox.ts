import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after } from "node:test";
import { temporaryFolder } from "../../support/folder.ts";
import type { Config, StateResource } from "./released.ts";

const PULUMI = `#!/bin/sh
folder=$(dirname "$0")/..
echo "$*" >>"$folder/pulumi.log"
case "$1 $2" in
'stack export') exec cat "$folder/state.json" ;;
'config --json') exec cat "$folder/config.json" ;;
esac
exit 1
`;

/** A temporary folder with fake `pulumi` and `ssh` commands. Its environment blocks network connections. */
export class Sandbox {
  readonly path: string;
  readonly env: Record<string, string>;

  constructor() {
    const folder = temporaryFolder();
    after(() => folder.remove());
    this.path = folder.path;
    const bin = join(this.path, "bin");
    mkdirSync(bin);
    writeFileSync(join(bin, "pulumi"), PULUMI, { mode: 0o755 });
    writeFileSync(join(bin, "ssh"), "#!/bin/sh\nexit 255\n", { mode: 0o755 });
    this.env = {
      PATH: `${bin}:${process.env["PATH"]!}`,
      HOME: this.path,
      OS_AUTH_URL: "http://127.0.0.1:1/v3",
      NODE_OPTIONS: `--require ${JSON.stringify(join(import.meta.dirname, "block-network.cjs"))}`,
    };
  }

  /** Writes a file into the sandbox and returns its path. */
  write(name: string, text: string): string {
    mkdirSync(dirname(join(this.path, name)), { recursive: true });
    writeFileSync(join(this.path, name), text);
    return join(this.path, name);
  }

  /** Sets what `pulumi stack export` prints. */
  setState(resources: readonly StateResource[]): void {
    this.write("state.json", JSON.stringify({ version: 3, deployment: { resources } }));
  }

  /** Sets what `pulumi config --json` prints. */
  setConfig(config: Config): void {
    const entries = Object.entries(engineConfig(config)).map(([key, value]) => [key, { value }]);
    this.write("config.json", JSON.stringify(Object.fromEntries(entries)));
  }

  /** The arguments of each `pulumi` call, one call per line. */
  pulumiCalls(): string {
    const log = join(this.path, "pulumi.log");
    return existsSync(log) ? readFileSync(log, "utf8") : "";
  }
}

/** The configuration as the Pulumi engine passes it to a program. */
export function engineConfig(config: Config): Record<string, string> {
  return Object.fromEntries(
    Object.entries(config).map(([key, value]) => [
      `ha-cluster:${key}`,
      typeof value === "string" ? value : JSON.stringify(value),
    ]),
  );
}
