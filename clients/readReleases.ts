import { createHash, type Hash } from "node:crypto";
import { constants, createReadStream, lstatSync, readdirSync, readlinkSync, type Stats, statSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { text } from "node:stream/consumers";
import { create, list } from "tar";
import { openPromise as openZip } from "yauzl";
import { pathText, quote } from "../core/config/schema/messages";
import type { Problem } from "../core/config/problems";
import type { Spec } from "../core/config/spec";
import { ownFolder } from "./privateFolder";
import type { Plan } from "../core/plan/plan";
import type { Archive, Known, Packed, Release } from "../core/tiers/app/release";

/** What the state knows of releases. */
export interface Standing {
  servers: readonly { id: string }[];
  releases: Known;
  /** What was brought to each server last, by its id. */
  brought: Readonly<Record<string, string>>;
}

export interface Read {
  releases: Record<string, Release>;
  problems: Problem[];
  warnings: Problem[];
}

/** A file, link or empty folder of a release. */
interface Part {
  path: string;
  /** Begins with a digest, or says where a link leads. */
  says: string;
  bytes: number;
}

interface Contents {
  parts: Part[];
  archive: Archive;
}

const WANTED = "a folder, or an archive (.tar, .tar.gz, .tgz, .zip, .war)";

/** As many lines as anybody reads; of a larger release only its folders are listed. */
const MOST_LINES = 400;

/**
 * Reads what the stack file's groups are to run. Who has built no such thing may well change something else: a release that all servers
 * have stays, and a warning says so.
 *
 * @param folder that paths are relative to: the stack file's
 */
export async function readReleases(
  { appServers }: Pick<Spec, "appServers">,
  plan: Pick<Plan, "appServers">,
  folder: string,
  standing: Standing,
): Promise<Read> {
  const read: Read = { releases: {}, problems: [], warnings: [] };
  for (const { name, release: from } of appServers) {
    if (from === undefined) continue;
    const path = pathText(["appServers", name, "release"]);
    const file = resolve(folder, from);
    const stats = statSync(file, { throwIfNoEntry: false });
    if (!stats) {
      const before = standing.releases[name];
      const group = plan.appServers.filter((each) => each.group === name);
      const without = standing.servers.filter(
        ({ id }) => group.some((each) => each.id === id) && standing.brought[id] !== before?.path,
      );
      if (before?.from === from && without.length === 0) {
        read.releases[name] = before;
        read.warnings.push({
          path,
          cause: `${quote(from)} is not on this machine: the servers keep ${before.path}, which was brought from there`,
          mend: "build it here to bring another one",
        });
      } else {
        const ids = without.map(({ id }) => id).join(", ");
        const some = before?.from === from ? `, and ${ids} ${without.length > 1 ? "lack" : "lacks"} it` : "";
        read.problems.push({
          path,
          cause: `${quote(from)} is not there (${file})${some}`,
          mend: `write the path of ${WANTED}`,
        });
      }
      continue;
    }
    const found = await contentsOf(file, stats).catch(reasonOf);
    if (typeof found === "string") {
      read.problems.push({ path, cause: `${quote(from)} ${found}`, mend: `write the path of ${WANTED}` });
    } else {
      read.releases[name] = {
        from,
        path: await pathOf(file, found, standing.releases[name]?.path),
        files: listing(found.parts),
        archive: found.archive,
      };
    }
  }
  return read;
}

function reasonOf(error: unknown): string {
  const { code, message } = error as NodeJS.ErrnoException;
  return code === undefined ? message : `can't be read: ${message}`;
}

async function contentsOf(file: string, stats: Stats): Promise<Contents> {
  const contents = stats.isDirectory()
    ? await ofFolder(file)
    : /\.(tar|tar\.gz|tgz)$/i.test(file)
      ? await ofTar(file)
      : /\.(zip|war)$/i.test(file)
        ? await ofZip(file)
        : undefined;
  if (!contents) throw new Error(`is not ${WANTED}`);
  if (contents.parts.length === 0) throw new Error("is empty");
  return contents;
}

async function ofFolder(folder: string): Promise<Contents> {
  const parts: Part[] = [];
  for (const path of walk(folder, "")) parts.push(await partOf(folder, path));
  const pack = async (): Promise<Packed> => {
    const file = join(ownFolder("release"), "release.tar.gz");
    // A name that begins with @ would be taken for an archive.
    const names = parts.map(({ path }) => `./${path}`);
    await create({ file, cwd: folder, gzip: { level: 1 }, portable: true, noDirRecurse: true }, names);
    return packed(file);
  };
  return { parts, archive: { kind: "tar", kib: kibOf(parts), packed: once(pack) } };
}

/** Files, links and empty folders, but for git's own. */
function walk(folder: string, below: string): string[] {
  const entries = readdirSync(join(folder, below), { withFileTypes: true }).filter(({ name }) => name !== ".git");
  if (entries.length === 0 && below !== "") return [below];
  return entries.flatMap((entry) => {
    const path = below === "" ? entry.name : `${below}/${entry.name}`;
    return entry.isDirectory() ? walk(folder, path) : [path];
  });
}

async function partOf(folder: string, path: string): Promise<Part> {
  const file = join(folder, path);
  const stats = lstatSync(file);
  if (stats.isDirectory()) return { path: `${path}/`, says: "", bytes: 0 };
  if (stats.isSymbolicLink()) return { path, says: `-> ${readlinkSync(file)}`, bytes: 0 };
  if (!stats.isFile()) throw new Error(`has ${quote(path)}, which is neither file, folder nor link`);
  return { path, says: saysOf(await digest(createReadStream(file)), stats.mode), bytes: stats.size };
}

async function ofTar(file: string): Promise<Contents> {
  const parts: Part[] = [];
  const sums: [Part, Hash, number][] = [];
  await list({
    file,
    strict: true,
    onReadEntry: (entry) => {
      const { type, mode = 0, size, linkpath = "" } = entry;
      const path = entry.path.replace(/^\.\//, "");
      if (type === "Directory") return;
      const part = { path, says: `-> ${linkpath}`, bytes: size };
      parts.push(part);
      if (linkpath !== "") return;
      const hash = createHash("sha256");
      sums.push([part, hash, mode]);
      entry.on("data", (chunk: Buffer) => hash.update(chunk));
    },
  });
  for (const [part, hash, mode] of sums) part.says = saysOf(hash.digest("hex"), mode);
  return { parts, archive: { kind: "tar", kib: kibOf(parts), packed: once(() => packed(file)) } };
}

async function ofZip(file: string): Promise<Contents> {
  const parts: Part[] = [];
  try {
    // Servers would take the backslashes of some Windows tools for parts of a name.
    const zip = await openZip(file, { strictFileNames: true });
    for await (const entry of zip.eachEntry()) {
      if (entry.fileName.endsWith("/")) continue;
      const mode = entry.externalFileAttributes >>> 16;
      const content = await zip.openReadStreamPromise(entry);
      const isLink = (mode & constants.S_IFMT) === constants.S_IFLNK;
      const says = isLink ? `-> ${await text(content)}` : saysOf(await digest(content), mode);
      parts.push({ path: entry.fileName.replace(/^\.\//, ""), says, bytes: entry.uncompressedSize });
    }
  } catch (error) {
    throw new Error(`can't be read as a zip: ${(error as Error).message}`, { cause: error });
  }
  return { parts, archive: { kind: "zip", kib: kibOf(parts), packed: once(() => packed(file)) } };
}

/**
 * Earlier versions named a zip by its bytes. That very file keeps its name: as a new release it would be migrated again, and undo an
 * operator's way back.
 */
async function pathOf(file: string, { parts, archive }: Contents, before: string | undefined): Promise<string> {
  const path = `releases/${nameOf(file, parts)}`;
  if (archive.kind !== "zip" || path === before) return path;
  const whole = { path: basename(file), says: (await archive.packed()).sha256, bytes: 0 };
  return before === `releases/${nameOf(file, [whole])}` ? before : path;
}

/** Whether a file can be run is all that servers keep of its mode. */
function saysOf(sha256: string, mode: number): string {
  return `${sha256}${(mode & 0o100) === 0 ? "" : " runs"}`;
}

/** Whatever its folder is made of, and whenever: the same content has the same name. */
function nameOf(file: string, parts: readonly Part[]): string {
  const sorted = parts.map(({ path, says }) => `${says} ${path}\n`).sort();
  const id = createHash("sha256").update(sorted.join("")).digest("hex").slice(0, 12);
  const name = basename(file)
    .replace(/\.(tar|tar\.gz|tgz|zip|war)$/i, "")
    .replaceAll(/[^A-Za-z0-9._@+-]/g, "_")
    .replace(/^[^A-Za-z0-9]+/, "")
    .slice(0, 60);
  return `${name || "release"}-${id}`;
}

function listing(parts: readonly Part[]): string {
  let lines = parts;
  for (let depth = 8; lines.length > MOST_LINES && depth > 0; depth--) lines = folded(parts, depth);
  return lines
    .map(({ path, says }) => `${says.replace(/^([0-9a-f]{12})[0-9a-f]{52}/, "$1")} ${path}\n`.trimStart())
    .sort()
    .join("");
}

/** Of folders so deep one line each. */
function folded(parts: readonly Part[], depth: number): Part[] {
  const folders = new Map<string, Part[]>();
  for (const part of parts) {
    const names = part.path.split("/");
    const key = names.length > depth ? `${names.slice(0, depth).join("/")}/…` : part.path;
    folders.set(key, [...(folders.get(key) ?? []), part]);
  }
  return [...folders].map(([path, within]) => {
    const [only] = within;
    if (within.length === 1 && only!.path === path) return only!;
    const sorted = within.map((each) => `${each.says} ${each.path}`).sort();
    return { path, says: createHash("sha256").update(sorted.join("\n")).digest("hex"), bytes: 0 };
  });
}

function kibOf(parts: readonly Part[]): number {
  // Each file takes whole blocks of 4 KiB.
  return parts.reduce((sum, { bytes }) => sum + Math.ceil(bytes / 4096) * 4 + 4, 0);
}

async function packed(path: string): Promise<Packed> {
  return { path, sha256: await digest(createReadStream(path)), kib: Math.ceil(statSync(path).size / 1024) };
}

async function digest(stream: AsyncIterable<Buffer>): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of stream) hash.update(chunk);
  return hash.digest("hex");
}

function once<T>(make: () => Promise<T>): () => Promise<T> {
  let made: Promise<T> | undefined;
  return () => (made ??= make());
}
