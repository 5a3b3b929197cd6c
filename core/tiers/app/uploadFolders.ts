import { type AppOptions, normalizeReleasePath } from "./options.ts";

/** Where frameworks keep uploads, next to a file that identifies them. */
const FRAMEWORKS: { name: string; marker: string; folder: string; isOptional?: true }[] = [
  { name: "WordPress", marker: "wp-includes/version.php", folder: "wp-content/uploads" },
  { name: "Bedrock", marker: "web/wp-config.php", folder: "web/app/uploads", isOptional: true },
  { name: "Drupal", marker: "sites/default/settings.php", folder: "sites/default/files" },
  { name: "MediaWiki", marker: "includes/WebStart.php", folder: "images" },
  { name: "Laravel", marker: "artisan", folder: "storage/app" },
  { name: "Rails", marker: "config/storage.yml", folder: "storage" },
  { name: "Redmine", marker: "lib/redmine.rb", folder: "files", isOptional: true },
  { name: "Redmine", marker: "lib/redmine.rb", folder: "instances/default/files", isOptional: true },
  { name: "Django", marker: "manage.py", folder: "media", isOptional: true },
];

/** The lines from which a server finds the same folders in an image; see app-data.py. */
export const UPLOAD_FOLDER_LINES = FRAMEWORKS.map(({ marker, folder }) => `${marker} ${folder}`);

/** The folders of a group whose servers must not keep uploads for themselves. */
export interface GroupFolders extends Pick<AppOptions, "writable" | "disposable"> {
  shared?: string[] | undefined;
}

/** A single server has all of its uploads, and existing hosts cannot share folders. */
export function mustShareUploads({ host, neighbours }: { host?: unknown; neighbours: readonly string[] }): boolean {
  return host === undefined && neighbours.length > 0;
}

/**
 * Finds the upload folders that are neither shared nor disposable, in a release with these files. An optional folder
 * counts only if the release has it, or the application can write to it.
 */
export function describeUnsharedUploads(
  paths: readonly string[],
  { shared = [], disposable = [], writable = [] }: GroupFolders,
): { cause: string; hint: string } | undefined {
  const isInside = (path: string, folders: readonly string[]): boolean =>
    folders.some((folder) => `${path}/`.startsWith(`${normalizeReleasePath(folder)}/`));
  const found = FRAMEWORKS.flatMap(({ name, marker, folder, isOptional }) =>
    paths
      // The application may be in a subfolder, such as the document root. Anything deeper is a library's.
      .filter((path) => path === marker || path.slice(path.indexOf("/") + 1) === marker)
      .map((path) => path.slice(0, -marker.length) + folder)
      .filter((each) => !isOptional || isInside(each, writable) || paths.some((path) => isInside(path, [each])))
      .filter((each) => !isInside(each, [...shared, ...disposable]))
      .map((each) => ({ name, folder: each })),
  );
  if (found.length === 0) return undefined;
  const folders = found.map(({ folder }) => folder).join(", ");
  return {
    cause: `keeps uploads in ${found.map(({ name, folder }) => `${folder} (${name})`).join(" and ")}, which the group's servers don't share`,
    hint: `add \`shared: [${folders}]\` to the group (see docs/storage.md), or \`disposable: [${folders}]\` if the application stores nothing there that must be kept`,
  };
}
