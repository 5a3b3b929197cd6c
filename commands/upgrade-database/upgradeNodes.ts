import { FIRST_COMMAND, LONG_COMMAND, type SshClient } from "../../clients/ssh/sshClient.ts";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";

/** The flags that the step `state` prints, some with a value. */
type UpgradeFlag =
  "version" | "stopped" | "has-data" | "superseded" | "healthy" | "writer" | "last-primary" | "since" | "backups";

/** A database server during an upgrade. The engine's upgrade-ENGINE.sh describes the steps. */
export interface UpgradeNode {
  name: string;
  flags: Map<UpgradeFlag, string>;
  /** Runs a step and returns its output. Throws if it fails. */
  runStep: (step: string) => Promise<string>;
  takeBackup: () => Promise<string>;
}

export interface UpgradeNodes {
  /** The nodes with the oldest version, which are all nodes outside an upgrade. */
  older: UpgradeNode[];
  newer: UpgradeNode[];
  missing: { name: string; error: string }[];
}

/** Asks the servers how far the upgrade has come. Nothing else records that, so any operator can continue it. */
export async function queryUpgradeNodes(
  fleet: Pick<SshClient, "run">,
  names: readonly string[],
  engine: string,
): Promise<UpgradeNodes> {
  const script = `${SERVER_SCRIPTS_DIR}/backup.sh --engine ${engine}`;
  const results = await Promise.all(
    names.map(async (name) => ({ name, ...(await fleet.run(name, `${script} upgrade state`, FIRST_COMMAND)) })),
  );
  const nodes = results
    .filter(({ code }) => code === 0)
    .map(({ name, stdout }): UpgradeNode => {
      const run = async (args: string): Promise<string> => {
        const result = await fleet.run(name, `${script} ${args}`, LONG_COMMAND);
        if (result.code !== 0) throw new Error(`${name}: ${result.stderr.trim()}`);
        return result.stdout.trim();
      };
      const lines = [...stdout.matchAll(/^(\S+) ?(.*)$/gm)];
      return {
        name,
        flags: new Map(lines.map(([, flag, value]) => [flag as UpgradeFlag, value!])),
        runStep: (step) => run(`upgrade ${step}`),
        takeBackup: () => run("now"),
      };
    });
  const oldest = Math.min(...nodes.map(versionOf));
  return {
    older: nodes.filter((node) => versionOf(node) === oldest),
    newer: nodes.filter((node) => versionOf(node) > oldest),
    missing: results.filter(({ code }) => code !== 0).map(({ name, stderr }) => ({ name, error: stderr.trim() })),
  };
}

export const versionOf = ({ flags }: UpgradeNode): number => Number(flags.get("version"));

/** Runs a step on all nodes at once. Even if one fails, it waits for the others, so that no later step overtakes them. */
export async function runStepOnAll(nodes: readonly UpgradeNode[], step: string): Promise<string[]> {
  const outputs = nodes.map((node) => node.runStep(step));
  await Promise.allSettled(outputs);
  return Promise.all(outputs);
}
