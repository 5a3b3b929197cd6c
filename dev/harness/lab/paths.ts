import { join } from "node:path";

export const ROOT = join(import.meta.dirname, "../../..");

/** `lab.sh down --wipe` deletes this folder. */
export const LAB_STATE_FOLDER = process.env.HA_CLUSTER_LAB_STATE ?? "/var/lib/ha-cluster/lab";

/** The cloud-init vendor data that Nova gives to each new lab server. */
export const LAB_VENDOR_DATA = join(LAB_STATE_FOLDER, "vendor-data.json");

/** Returns the Pulumi state folder of a stack in the lab cloud, next to the lab cloud's own state folder. */
export function getLabStackStateFolder(name: string): string {
  return join(LAB_STATE_FOLDER, "..", `${name}-stack`);
}

/** The passphrase of lab stacks, which protects only test data. */
export const LAB_PASSPHRASE = "lab";
