import { once } from "node:events";
import { connect, type NetConnectOpts } from "node:net";

/** Opens a connection and closes it again. Returns the error's code if that fails. */
export async function tryConnect(target: NetConnectOpts, seconds: number): Promise<string | undefined> {
  const socket = connect(target);
  const connected = once(socket, "connect", { signal: AbortSignal.timeout(seconds * 1000) });
  const code = await connected.then(
    () => undefined,
    (error: unknown) => String((error as NodeJS.ErrnoException).code),
  );
  socket.destroy();
  return code;
}
