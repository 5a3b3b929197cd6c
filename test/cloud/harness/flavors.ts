import { lab } from "./support.ts";

/**
 * Creates a flavor like m1.small, with `memory` MiB. The disk size is the same, because Nova cannot shrink a disk when
 * the test resizes back.
 */
export async function createFlavor(name: string, memory: number): Promise<void> {
  // A killed test run may have left the flavor behind.
  await removeFlavor(name).catch(() => undefined);
  await lab.runAsAdmin("flavor", "create", "--ram", `${memory}`, "--disk", "10", "--vcpus", "1", name);
}

export async function removeFlavor(name: string): Promise<void> {
  await lab.runAsAdmin("flavor", "delete", name);
}
