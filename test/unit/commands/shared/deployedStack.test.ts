import assert from "node:assert/strict";
import { test } from "node:test";
import { requireSupportedScripts } from "../../../../commands/shared/deployedStack.ts";
import { requireDataProtection } from "../../../../commands/shared/requireDataProtection.ts";
import type { DeployedCluster } from "../../../../clients/pulumi/deployed.ts";
import type { Stack } from "../../../../clients/pulumi/stack.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import { BACKUP_SETTINGS_FILE } from "../../../../core/tiers/backup/backupFiles.ts";
import { releasedState } from "../../compatibility/released.ts";

function check(config: object, paths: string[] = []): Promise<void> {
  const stack = {
    options: { name: "acme" },
    config: () => Promise.resolve({ datacenters: {}, ...config }),
    deployed: () => Promise.resolve(parseDeployedState([])),
  };
  const machines = [{ files: paths.map((path) => ({ path, text: "" })) }];
  return requireDataProtection(stack as unknown as Stack, { machines } as unknown as DeployedCluster);
}

const monitoring = { alerts: "none" };

test("an import needs a decision on backups and on alerts", async () => {
  await assert.rejects(check({}), /ha-cluster:backup\n[^]*ha-cluster:monitoring\.alerts\n/);
  await check({ backup: "none", monitoring });
});

test("an import needs the backups of the stack file to be deployed", async () => {
  await assert.rejects(check({ backup: { path: "/mnt" }, monitoring }), /ha-cluster:backup\n.*\n.*pulumi up/);
  await check({ backup: { path: "/mnt" }, monitoring }, [BACKUP_SETTINGS_FILE]);
});

test("commands refuse the scripts of a release before 0.3.0, and accept those of 0.3.0", () => {
  for (const release of ["41a27bf", "1ccc81ab", "65dddb98", "a8e81376"] as const)
    assert.throws(() => requireSupportedScripts(parseDeployedState(releasedState(release))), /pulumi up/, release);
  requireSupportedScripts(parseDeployedState(releasedState("4de125c0", "workers")));
});
