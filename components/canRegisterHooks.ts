import * as pulumi from "@pulumi/pulumi";

/** False under Pulumi's mocks, which cannot register resource hooks. */
export function canRegisterHooks(): boolean {
  return "registerErrorHook" in (pulumi.runtime.getMonitor() ?? {});
}
