import { createReadStream, statSync } from "node:fs";
import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { entries as readTar } from "tar";
import { readZipEntries, type ZipEntry } from "../../clients/releases/archives.ts";
import { type ByteStream, convertStream, DumpFileError, peekStreamHeader, type StreamConverter } from "./byteStream.ts";

const DECOMPRESSORS: (StreamConverter & { magic: RegExp })[] = [
  { magic: /^BZh\d/, command: ["bzip2", "-dc"], install: "bzip2" },
  { magic: /^\xfd7zXZ/, command: ["xz", "-dc"], install: "xz-utils" },
  // pzstd starts with a skippable frame.
  { magic: /^(\x28\xb5\x2f\xfd|P\*M\x18)/, command: ["zstd", "-dc", "--long=31"], install: "zstd" },
];
const ZIP_MAGIC = "PK\x03\x04";
const TAR_MAGIC_OFFSET = 257;
const MAX_LAYERS = 5;
const DUMP_NAME = /\.((my|pg?)?sql|(pg)?dump)(\.(gz|bz2|xz|zst))?$/i;
/** macOS's metadata, and the index of a dump that consists of many files. */
const IGNORED_NAME = /(^|\/)(\._[^/]*|toc\.dat)$/;

interface ArchiveMember {
  name: string;
  chunks: ByteStream;
}

interface UnpackOptions {
  /** Whether these leading bytes identify a dump. */
  isDump: (head: string) => boolean;
  onProgress: (bytes: number) => void;
  warn: (text: string) => void;
}

/** Streams the dump in a file that may be compressed, archived or in UTF-16. Writes nothing to disk. */
export async function* unpackDump(file: string, options: UnpackOptions): ByteStream {
  try {
    yield* unpackLayers(file, readFile(file, options), options, 0);
  } catch (cause) {
    if (cause instanceof DumpFileError || (cause as NodeJS.ErrnoException).syscall) throw cause;
    throw new Error(`${file} is truncated or damaged (${(cause as Error).message}). Create or copy it again.`, {
      cause,
    });
  }
}

async function* unpackLayers(file: string, input: ByteStream, options: UnpackOptions, depth: number): ByteStream {
  const [head, chunks] = await peekStreamHeader(input);
  const unpack = (inner: ByteStream) => unpackLayers(file, inner, options, depth + 1);
  const decompressor = DECOMPRESSORS.find(({ magic }) => magic.test(head));
  if (head.startsWith(ZIP_MAGIC) && depth === 0 && statSync(file).isFile()) {
    await input[Symbol.asyncIterator]().return?.();
    yield* unpack(selectOnlyDump(file, readZipMembers(file, options), options));
  } else if (head.startsWith(ZIP_MAGIC) || /^(7z\xbc\xaf|Rar!|\x04"M\x18)/.test(head) || depth > MAX_LAYERS)
    throw new DumpFileError(`Cannot read ${file}: its format is not supported. Unpack it first.`);
  else if (head.startsWith("\x1f\x8b"))
    yield* unpack(pipeline(Readable.from(chunks), createGunzip({ chunkSize: 1 << 20 }), () => undefined));
  else if (decompressor) yield* unpack(convertStream(file, decompressor, chunks));
  else if (head.startsWith("ustar", TAR_MAGIC_OFFSET) && head.includes("\0") && !options.isDump(head))
    yield* unpack(selectOnlyDump(file, readTarMembers(chunks), options));
  else if (/^(\xff\xfe|\xfe\xff)/.test(head))
    yield* decodeUtf16(head.startsWith("\xff") ? "utf-16le" : "utf-16be", chunks, options);
  else yield* chunks;
}

async function* readFile(file: string, { onProgress }: UnpackOptions): ByteStream {
  const stream = createReadStream(file, { highWaterMark: 1 << 20 });
  for await (const chunk of stream as ByteStream) {
    onProgress(stream.bytesRead);
    yield chunk;
  }
}

async function* selectOnlyDump(
  file: string,
  members: AsyncIterable<ArchiveMember>,
  { isDump }: UnpackOptions,
): ByteStream {
  let selected: string | undefined;
  for await (const { name, chunks } of members) {
    if (IGNORED_NAME.test(name)) continue;
    const [head, contents] = await peekStreamHeader(chunks);
    if (!DUMP_NAME.test(name) && !isDump(head)) {
      await chunks[Symbol.asyncIterator]().return?.();
      continue;
    }
    if (selected !== undefined)
      throw new DumpFileError(
        `${file} contains more than one dump (${selected} and ${name}). Unpack it, and import one of them.`,
      );
    selected = name;
    yield* contents;
  }
  if (selected === undefined)
    throw new DumpFileError(`${file} contains no dump. It needs one file with a name such as shop.sql.`);
}

async function* readZipMembers(file: string, { onProgress }: UnpackOptions): AsyncIterable<ArchiveMember> {
  async function* read({ header, body }: ZipEntry): ByteStream {
    if (header.isEncrypted() || ![0, 8].includes(header.compressionMethod))
      throw new DumpFileError(`Cannot read ${file}: it is encrypted, or not compressed with Deflate. Unpack it first.`);
    let bytes = 0;
    for await (const chunk of body) {
      bytes += chunk.length;
      onProgress(header.relativeOffsetOfLocalHeader + (header.compressedSize * bytes) / header.uncompressedSize);
      yield chunk;
    }
  }
  for await (const entry of readZipEntries(file, { strictFileNames: false }))
    yield { name: entry.path, chunks: read(entry) };
}

async function* readTarMembers(archive: ByteStream): AsyncIterable<ArchiveMember> {
  async function* read(body: AsyncIterable<Uint8Array>): ByteStream {
    for await (const chunk of body) yield Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
  }
  const input = archive[Symbol.asyncIterator]();
  try {
    // The reader would close its input at the archive's end, but the checksum of a compressed file comes after that.
    const unclosable = { [Symbol.asyncIterator]: () => ({ next: () => input.next() }) };
    for await (const entry of readTar(unclosable, { strict: true }))
      if (entry.size > 0) yield { name: entry.path, chunks: read(entry.body) };
    while (!(await input.next()).done);
  } finally {
    await input.return?.();
  }
}

/** Undoes what `>` in Windows PowerShell does to a program's output: UTF-16, and CR LF for every line break. */
async function* decodeUtf16(encoding: string, chunks: ByteStream, { warn }: UnpackOptions): ByteStream {
  const decoder = new TextDecoder(encoding, { fatal: true });
  let pending = "";
  for await (const chunk of chunks) {
    const text = pending + decoder.decode(chunk, { stream: true });
    if (Buffer.byteLength(text) > text.length)
      warn(
        "the dump is in UTF-16. If PowerShell's > wrote it, accented letters and binary values may already be garbled. To be sure, dump again with --result-file or --file.",
      );
    pending = text.endsWith("\r") ? "\r" : "";
    yield Buffer.from(text.slice(0, text.length - pending.length).replaceAll("\r\n", "\n"));
  }
  yield Buffer.from(pending + decoder.decode());
}
