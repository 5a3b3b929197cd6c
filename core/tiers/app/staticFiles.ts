import { sortUnique } from "../../base/collections.ts";
import { type AppOptions, normalizeReleasePath } from "./options.ts";

export function servesStaticFiles(options: { static?: object | undefined }): boolean {
  return Object.keys(options.static ?? {}).length > 0;
}

/** Returns a URL path of `static` with one trailing slash. */
export function normalizeUrlPrefix(path: string): string {
  return path.replace(/\/?$/, "/");
}

/** Lists the entries of `static`, with a trailing slash on both the URL path and the folder. */
export function listStaticFolders({ static: folders = {} }: AppOptions): { prefix: string; folder: string }[] {
  return Object.entries(folders)
    .sort()
    .map(([path, folder]) => ({ prefix: normalizeUrlPrefix(path), folder: `${normalizeReleasePath(folder)}/` }));
}

/** Lists the parts of the `static` folders that are shared, in the same form. */
export function listSharedStaticFolders(
  group: AppOptions & { shared?: string[] },
): { prefix: string; folder: string }[] {
  return (group.shared ?? []).flatMap((name) =>
    listStaticFolders(group).flatMap(({ prefix, folder }) => {
      const shared = `${name}/`;
      if (folder.startsWith(shared)) return [{ prefix, folder }];
      return shared.startsWith(folder) ? [{ prefix: prefix + shared.slice(folder.length), folder: shared }] : [];
    }),
  );
}

/**
 * Lists the URL paths of the shared folders. Those that `static` serves are `known`. For the others, `likely` has the
 * paths under which applications conventionally serve them.
 */
export function listSharedUrlPrefixes(group: AppOptions & { shared?: string[] }): Record<"known" | "likely", string[]> {
  const statics = listStaticFolders(group);
  const findPrefixes = (folder: string): string[] =>
    listSharedStaticFolders({ ...group, shared: [folder.slice(0, -1)] }).map(({ prefix }) => prefix);
  const folders = (group.shared ?? []).map((folder) => `${folder}/`);
  const likely = folders.filter((folder) => findPrefixes(folder).length === 0).flatMap(guessUrlPrefixes);
  return {
    known: sortUnique(folders.flatMap(findPrefixes)),
    likely: sortUnique(likely.filter((guess) => !statics.some(({ prefix }) => prefix === guess))),
  };
}

/** Any parent of the folder may be the document root. Laravel links public/storage to storage/app/public. */
function guessUrlPrefixes(folder: string): string[] {
  const names = folder.split("/").slice(0, -1);
  const suffixes = names.map((_, index) => `/${names.slice(index).join("/")}/`);
  return names[0] === "storage" ? [...suffixes, "/storage/"] : suffixes;
}
