/*
 * Pulumi kills the program five seconds after Ctrl-C, but waits for the running steps. If one of them then fails, Pulumi
 * calls its error hooks, and replaces the step's error with its failure to reach them. This file therefore also runs as
 * a process that answers at the program's port until the run ends.
 */
import { spawn } from "node:child_process";
import { connect, createServer, type ServerHttp2Stream } from "node:http2";
import { buffer } from "node:stream/consumers";

/** A gRPC message starts with a flag and its length. An empty response means "do not retry". */
const EMPTY_MESSAGE = Buffer.alloc(5);
const GRPC_STATUS = { ok: 0, cancelled: 1 };
const SOCKET_FD = 3;

/** The SDK's server for hooks, which has no public accessor. */
export interface HookServer {
  http2Servers: Map<{ _handle: { fd: number } }, unknown>;
  tryShutdown: (callback: () => void) => void;
}

/**
 * Hands the server's listening socket to a new process, and finishes the calls that have begun.
 *
 * @param monitorAddress the engine's service that lasts as long as the run
 */
export function handOverHooks(server: HookServer, monitorAddress: string): Promise<void> {
  for (const { _handle } of server.http2Servers.keys())
    spawn(process.execPath, [import.meta.filename, monitorAddress], {
      detached: true,
      stdio: ["ignore", "ignore", "ignore", _handle.fd],
    });
  return new Promise((resolve) => server.tryShutdown(resolve));
}

/** Every other hook must fail, because it may be a guard that runs before a step. */
async function isErrorHookCall(message: Buffer): Promise<boolean> {
  const { CallbackInvokeRequest } = (await import("@pulumi/pulumi/proto/callback_pb.js")).default;
  const { ErrorHookRequest } = (await import("@pulumi/pulumi/proto/resource_pb.js")).default;
  const request = CallbackInvokeRequest.deserializeBinary(message.subarray(EMPTY_MESSAGE.length)).getRequest_asU8();
  return ["create", "update", "delete"].includes(ErrorHookRequest.deserializeBinary(request).getFailedOperation());
}

async function answerHookCall(stream: ServerHttp2Stream): Promise<void> {
  const isErrorHook = await buffer(stream)
    .then(isErrorHookCall)
    .catch(() => false);
  const trailers = isErrorHook
    ? { "grpc-status": GRPC_STATUS.ok }
    : { "grpc-status": GRPC_STATUS.cancelled, "grpc-message": "the run was interrupted before this step began" };
  stream.respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
  stream.on("wantTrailers", () => stream.sendTrailers(trailers)).end(isErrorHook ? EMPTY_MESSAGE : "");
}

if (import.meta.main) {
  const monitor = connect(`http://${process.argv[2]!}`);
  for (const event of ["goaway", "close", "error"]) monitor.on(event, () => process.exit());
  createServer()
    .on("stream", (stream: ServerHttp2Stream) => void answerHookCall(stream))
    .listen({ fd: SOCKET_FD });
}
