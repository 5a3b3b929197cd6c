import { statSync } from "node:fs";
import type { DumpAdapter, DumpFormat } from "../../core/tiers/database/dump.ts";
import type { DatabaseEngine } from "../../core/tiers/database/engine.ts";
import { DATABASE_ENGINES } from "../../core/tiers/database/engines.ts";
import { type ByteStream, convertStream, peekStreamHeader } from "./byteStream.ts";
import { unpackDump } from "./unpackDump.ts";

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
  const findOrigin = (head: string) =>
    [engine, ...Object.values(DATABASE_ENGINES)].find(({ dumpFormat }) => hasFormat(head, dumpFormat));
  const unpacked = unpackDump(file, {
    isDump: (head) => findOrigin(head) !== undefined,
    onProgress: options.onProgress,
    warn: (text) => adapter.warnings.add(text),
  });
  const { binaryFormat, dumpProgramNames: programs } = engine.dumpFormat;
  try {
    const [head, chunks] = await peekStreamHeader(unpacked);
    const origin = findOrigin(head) ?? engine;
    if (origin !== engine)
      throw new Error(
        `${file} is a ${origin.title} dump, but this stack runs ${engine.title}. Check \`database.engine\`.`,
      );
    for await (const chunk of binaryFormat?.magic.test(head) ? convertStream(file, binaryFormat, chunks) : chunks)
      yield Buffer.from(adapter.push(chunk.toString("latin1")), "latin1");
  } finally {
    await unpacked[Symbol.asyncIterator]().return?.();
  }
  const rest = adapter.finish();
  if (!adapter.hasEndMarker && !options.skipEndCheck)
    throw new Error(
      `${file} seems to be truncated: it lacks the closing comment that ${programs} writes. Create or copy it again. ` +
        "If another program wrote it and you know that it is complete, add --skip-end-check.",
    );
  yield Buffer.from(rest, "latin1");
}

const hasFormat = (head: string, { header, binaryFormat }: DumpFormat): boolean =>
  header.test(head) || binaryFormat?.magic.test(head) === true;
