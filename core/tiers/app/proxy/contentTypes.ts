/** The extensions that nginx's mime.types lacks, by type. nginx warns about one that is listed twice. */
const ADDED_TYPES = {
  "application/dash+xml": "mpd",
  "application/epub+zip": "epub",
  "application/geo+json": "geojson",
  "application/gpx+xml": "gpx",
  "application/gzip": "gz tgz",
  "application/json": "map",
  "application/ld+json": "jsonld",
  "application/manifest+json": "webmanifest",
  "application/toml": "toml",
  "application/vnd.android.package-archive": "apk",
  "application/x-tar": "tar",
  "application/xml": "opml xsd",
  "application/yaml": "yaml yml",
  "audio/aac": "aac",
  "audio/flac": "flac",
  "audio/ogg": "oga opus",
  "audio/wav": "wav",
  "font/otf": "otf",
  "font/ttf": "ttf",
  "image/apng": "apng",
  "image/heic": "heic",
  "image/jxl": "jxl",
  "model/gltf+json": "gltf",
  "model/gltf-binary": "glb",
  "text/calendar": "ics",
  "text/csv": "csv",
  "text/javascript": "cjs mjs",
  "text/markdown": "markdown md",
  "text/plain": "asc rst srt text",
  "text/tab-separated-values": "tsv",
  "text/vcard": "vcf",
  "text/vtt": "vtt",
  "video/iso.segment": "m4s",
};

/** XML is left out, because it is UTF-8 unless it declares another encoding, which the header would override. */
const TEXT_TYPES = [
  ...["application/javascript", "application/json", "application/toml", "application/yaml", "text/css"],
  ...Object.keys(ADDED_TYPES).filter((type) => type.startsWith("text/")),
];

/** The URL path of the one common JSON file that has no extension. */
export const APPLE_ASSOCIATION_PATH = "/.well-known/apple-app-site-association";

/** Renders the lines that choose a file's type, and say which types `charset` applies to. */
export function renderContentTypes(indent: string): string {
  return [
    "include /etc/nginx/mime.types;",
    "types {",
    ...Object.entries(ADDED_TYPES).map(([type, extensions]) => `    ${type} ${extensions};`),
    "}",
    `charset_types ${TEXT_TYPES.join(" ")};`,
  ]
    .map((line) => `${indent}${line}\n`)
    .join("");
}
