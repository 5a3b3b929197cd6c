import { createHash } from "node:crypto";
import { createServer } from "node:net";
import type { Stack } from "../../clients/pulumi/stack.ts";

/**
 * Prevents concurrent recoveries of a stack on this machine. Both would see the same stale Pulumi lock, and the second
 * would then remove the lock that the first had just taken.
 *
 * The mutex is a Linux abstract socket, which is released however the process ends. Other systems need none: they
 * have no /proc to detect a stale lock with, so a lock is only removed there with --unlock.
 *
 * @returns a function that releases the mutex
 * @throws if another recovery of the stack is running on this machine
 */
export function acquireRecoveryLock({ options, env }: Stack): Promise<() => void> {
  const stackKey = `${env["PULUMI_BACKEND_URL"] ?? ""} ${options.name}`;
  const path = `\0ha-cluster-recover-${createHash("sha256").update(stackKey).digest("hex")}`;
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.unref();
    server.once("error", ({ code }: NodeJS.ErrnoException) => {
      if (code === "EADDRINUSE")
        reject(
          new Error(`Another \`ha-cluster recover\` is running for stack ${options.name}. Wait for it to finish.`),
        );
      else resolve(() => undefined);
    });
    server.listen(path, () => resolve(() => server.close()));
  });
}
