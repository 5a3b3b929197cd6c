import { spawn } from "node:child_process";
import { once } from "node:events";

export type ByteStream = AsyncIterable<Buffer>;

const HEADER_BYTES = 512;

/** A problem with a dump file, whose message already names the fix. */
export class DumpFileError extends Error {}

/** A local program that converts its standard input, and the package that provides it. */
export interface StreamConverter {
  command: [string, ...string[]];
  install: string;
}

/** Returns the leading bytes of a stream for format detection, and a stream that still yields all the data. */
export async function peekStreamHeader(chunks: ByteStream): Promise<[string, ByteStream]> {
  const iterator = chunks[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (head.length < HEADER_BYTES) {
    const next = await iterator.next();
    if (next.done) break;
    head = Buffer.concat([head, next.value]);
  }
  async function* all(): ByteStream {
    try {
      yield head;
      yield* { [Symbol.asyncIterator]: () => iterator };
    } finally {
      await iterator.return?.();
    }
  }
  return [head.toString("latin1", 0, HEADER_BYTES), all()];
}

/** Passes a stream through a converter. Throws if either fails. */
export async function* convertStream(
  file: string,
  { command, install }: StreamConverter,
  chunks: ByteStream,
): ByteStream {
  const [program, ...args] = command;
  const child = spawn(program, args);
  await once(child, "spawn").catch((cause: unknown) => {
    throw new DumpFileError(`Cannot read ${file}: its format needs ${program} on this machine. Install ${install}.`, {
      cause,
    });
  });
  const closed = once(child, "close");
  let errors = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => (errors += text));
  // A write fails if the converter has exited, and its exit code then tells why.
  child.stdin.on("error", () => undefined);
  let isAbandoned = false;
  // pg_restore may exit before its input ends. The rest is still read, because an archive's checksum comes last.
  const feed = async (): Promise<Error | undefined> => {
    try {
      for await (const chunk of chunks) {
        if (isAbandoned || child.exitCode) break;
        await new Promise((resolve) => child.stdin.write(chunk, resolve));
      }
      return undefined;
    } catch (error) {
      return error as Error;
    } finally {
      child.stdin.end();
    }
  };
  const fed = feed();
  try {
    yield* child.stdout as ByteStream;
    const readError = await fed;
    if (readError) throw readError;
    if ((await closed)[0] !== 0)
      throw new DumpFileError(
        `Cannot read ${file}: ${errors.trim()}\nIt is truncated or damaged, or needs a newer ${program}.`,
      );
  } finally {
    isAbandoned = true;
    child.kill();
  }
}
