import { spawn } from "node:child_process";
import { once } from "node:events";
import { createReadStream, statSync } from "node:fs";
import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import type { DumpAdapter, DumpFormat } from "../../core/tiers/database/dump";
import type { DatabaseEngine } from "../../core/tiers/database/engine";
import { DATABASE_ENGINES } from "../../core/tiers/database/engines";

type ByteStream = AsyncIterable<Buffer>;

const GZIP_MAGIC = "\x1f\x8b";
const UNSUPPORTED_FILE_SIGNATURES = /^(PK\x03\x04|BZh\d|\xfd7zXZ|\x28\xb5\x2f\xfd|\xff\xfe|toc\.dat\0)/;

export interface ReadDumpOptions {
  /** Whether to accept a dump that lacks the closing comment by which a complete dump is recognized. */
  skipEndCheck: boolean;
  /** Called with the number of bytes of the file that have been read. */
  onProgress: (bytes: number) => void;
}

/** Returns the size of a dump file in bytes. Throws if the path is missing or is a directory. */
export function checkDumpFile(file: string): number {
  const stats = statSync(file, { throwIfNoEntry: false });
  if (!stats) throw new Error(`Cannot read ${file}: the file does not exist.`);
  if (stats.isDirectory()) throw new Error(`Cannot read ${file}: it is a directory. Dump the database to one file.`);
  return stats.size;
}

/** Streams a dump file's SQL, rewritten for the target database. Throws if the dump is damaged or unsupported. */
export async function* readDump(
  file: string,
  engine: DatabaseEngine,
  adapter: DumpAdapter,
  options: ReadDumpOptions,
): ByteStream {
  let [head, chunks] = await peekStreamHeader(readFile(file, options.onProgress));
  if (head.startsWith(GZIP_MAGIC)) [head, chunks] = await peekStreamHeader(gunzip(file, chunks));
  if (UNSUPPORTED_FILE_SIGNATURES.test(head))
    throw new Error(`Cannot read ${file}: its format is not supported. Convert it to plain or gzipped SQL.`);
  const isFrom = ({ header, binaryFormat: archive }: DumpFormat) =>
    header.test(head) || (archive && head.startsWith(archive.magic));
  const origin = [engine, ...Object.values(DATABASE_ENGINES)].find(({ dumpFormat: dump }) => isFrom(dump)) ?? engine;
  if (origin !== engine)
    throw new Error(
      `${file} is a ${origin.title} dump, but this stack runs ${engine.title}. Check \`database.engine\`.`,
    );
  const { binaryFormat: archive, dumpProgramNames: programs } = engine.dumpFormat;
  if (archive && head.startsWith(archive.magic)) chunks = convertArchiveToSql(file, archive, chunks);

  for await (const chunk of chunks) yield Buffer.from(adapter.push(chunk.toString("latin1")), "latin1");
  const rest = adapter.finish();
  if (!adapter.hasEndMarker && !options.skipEndCheck)
    throw new Error(
      `${file} seems to be truncated: it lacks the closing comment that ${programs} writes. Create or copy it again. ` +
        "If another program wrote it and you know that it is complete, add --skip-end-check.",
    );
  yield Buffer.from(rest, "latin1");
}

async function* readFile(file: string, onProgress: ReadDumpOptions["onProgress"]): ByteStream {
  const stream = createReadStream(file, { highWaterMark: 1 << 20 });
  for await (const chunk of stream as ByteStream) {
    onProgress(stream.bytesRead);
    yield chunk;
  }
}

/** Returns up to 512 leading bytes of a stream for format detection, and a stream that still yields all the data. */
async function peekStreamHeader(chunks: ByteStream): Promise<[string, ByteStream]> {
  const iterator = chunks[Symbol.asyncIterator]();
  const first = await iterator.next();
  async function* all(): ByteStream {
    if (first.done) return;
    yield first.value;
    yield* { [Symbol.asyncIterator]: () => iterator };
  }
  return [first.done ? "" : first.value.toString("latin1", 0, 512), all()];
}

async function* gunzip(file: string, chunks: ByteStream): ByteStream {
  try {
    yield* pipeline(Readable.from(chunks), createGunzip({ chunkSize: 1 << 20 }), () => undefined) as ByteStream;
  } catch (cause) {
    throw new Error(`${file} is truncated or damaged (gzip: ${(cause as Error).message}). Create or copy it again.`, {
      cause,
    });
  }
}

async function* convertArchiveToSql(
  file: string,
  archive: NonNullable<DumpFormat["binaryFormat"]>,
  chunks: ByteStream,
): ByteStream {
  const [program, ...args] = archive.command;
  const child = spawn(program, args);
  await once(child, "spawn").catch((cause: unknown) => {
    throw new Error(`Cannot read ${file}: its format needs ${program} on this machine. Install ${archive.install}.`, {
      cause,
    });
  });
  const closed = once(child, "close");
  let errors = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => (errors += text));
  // Read errors need no handling here: they truncate the converter's input, and the converter reports that.
  pipeline(Readable.from(chunks), child.stdin, () => undefined);
  try {
    yield* child.stdout as ByteStream;
    if ((await closed)[0] !== 0)
      throw new Error(
        `Cannot read ${file}: ${errors.trim()}\nIt is truncated or damaged, or needs a newer ${program}.`,
      );
  } finally {
    child.kill();
  }
}
