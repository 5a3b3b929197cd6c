import { PRIVATE_FILE_PATTERN } from "../privateFiles.ts";
import { CURRENT_RELEASE_SYMLINK, KEEP_ALIVE_SECONDS } from "../runtime.ts";
import { getAppRuntime } from "../runtimes.ts";
import { listSharedStaticFolders, listStaticFolders, servesStaticFiles } from "../staticFiles.ts";
import { APPLE_ASSOCIATION_PATH, renderContentTypes } from "./contentTypes.ts";
import { PROXY_ERROR_HEADER, PROXY_RUNTIME_FOLDER, type ProxySettings, UPLOAD_SPOOL_FOLDER } from "./proxySettings.ts";

const MIN_HEADER_BUFFER_BYTES = 32_768;

/** Returns a request to HAProxy, which passes it to the application. */
const FORWARD = "proxy_pass http://haproxy;";

const ACCEL_PREFIX = "/.accel-redirect";

const STORAGE_FOLDER = "/srv/app_shared";

const BASIC_TYPES = "    include /etc/nginx/mime.types;\n    types { text/javascript mjs; }\n";
const FILE_TYPES = `${renderContentTypes("    ")}    # A page declares its own encoding.
    map $sent_http_content_type $file_charset { default utf-8; ~^text/html ""; }
`;

/** Renders the nginx that serves the `static` folders on the local disk, and spools uploads. */
export function renderMainNginx(node: ProxySettings): string {
  return `${renderCommonSettings("nginx", "auto", node)}
    server {
        listen unix:${PROXY_RUNTIME_FOLDER}/static.sock backlog=4096;
${renderSymlinkRule(node, "on")}${renderLocations(node)}    }

    server { listen unix:${PROXY_RUNTIME_FOLDER}/uploads.sock backlog=4096;
        proxy_request_buffering on;
        client_body_temp_path ${UPLOAD_SPOOL_FOLDER};
        # Keep the files visible, so that limit-spool.pl can measure them.
        client_body_in_file_only clean;
        client_body_buffer_size 64k;
        # HAProxy answers these with a 502.
        proxy_ignore_headers X-Accel-Redirect;
        proxy_pass_header X-Accel-Redirect;
        proxy_pass_header Server;
        location / { ${FORWARD} }
        # nginx's own 500 means that it cannot write the file, as on a full disk.
        error_page 500 = @full;
        location @full {
            add_header ${PROXY_ERROR_HEADER} 1 always;
            return 503;
        }
    }
}
`;
}

/** Renders the nginx for shared files. It is a separate instance, because a blocked open() stops a whole worker. */
export function renderSharedNginx(node: ProxySettings): string {
  const root = getAppRuntime(node).runsImages ? STORAGE_FOLDER : CURRENT_RELEASE_SYMLINK;
  const probes = (node.shared ?? []).map((folder) => `        if (-e ${root}/${folder}/.ha-cluster-probe) { }\n`);
  return `${renderCommonSettings("nginx-shared", "4", node)}
    server {
        listen unix:${PROXY_RUNTIME_FOLDER}/shared.sock backlog=4096;
        # A missing file is never cached. So while the storage pauses, requests wait here instead of in the application.
${renderSymlinkRule(node, "if_not_owner")}${probes.join("")}${renderLocations(node)}    }
}
`;
}

/** Renders the directives of a static site's server that do not depend on its files; see serve-site.sh. */
export function renderSiteNginx({ documentRoot = "." }: ProxySettings): string {
  const refusal = documentRoot === "." ? `location ~* "${PRIVATE_FILE_PATTERN}" { return 404; }\n` : "";
  return `${renderContentTypes("")}${refusal}location ~ ^${APPLE_ASSOCIATION_PATH}$ { default_type application/json; }\n`;
}

/** An image's symlinks would lead to the server's files. The application gets those requests, and resolves them itself. */
function renderSymlinkRule(node: ProxySettings, rule: "on" | "if_not_owner"): string {
  return getAppRuntime(node).runsImages ? `        disable_symlinks ${rule};\n` : "";
}

/** An image may need a mount point where other releases have a symlink to the storage. */
function listServedFolders(node: ProxySettings): { prefix: string; folder: string }[] {
  const statics = listStaticFolders(node);
  if (!getAppRuntime(node).runsImages) return statics;
  const shared = listSharedStaticFolders(node).map(({ prefix, folder }) => ({
    prefix,
    folder: `${STORAGE_FOLDER}/${folder}`,
  }));
  return [...statics, ...shared].sort((a, b) => a.prefix.length - b.prefix.length);
}

function renderLocations(node: ProxySettings): string {
  const locations = new Map([["/", FORWARD]]);
  const renderAlias = (path: string): string =>
    `alias ${path}; charset $file_charset; if (!-f $request_filename) { charset off; ${FORWARD} }`;
  // The folders are sorted, so the one with the longest prefix is the last to set the association's location.
  for (const { prefix, folder } of listServedFolders(node)) {
    locations.set(prefix, renderAlias(folder));
    if (APPLE_ASSOCIATION_PATH.startsWith(prefix))
      locations.set(
        `= ${APPLE_ASSOCIATION_PATH}`,
        `default_type application/json; ${renderAlias(folder + APPLE_ASSOCIATION_PATH.slice(prefix.length))}`,
      );
  }
  return `        # Never serve hidden files such as .env.
        location ~ /\\.(?!well-known/) { ${FORWARD} }
${[...locations].map(([prefix, body]) => `        location ${prefix} { ${body} }\n`).join("")}${renderAccelRedirect(node)}`;
}

/**
 * Renders the locations for X-Accel-Redirect, which may name a `static` URL, or the absolute path of a file in a release
 * or a shared folder. Anything else gets a 502, instead of reaching the application as a second request.
 */
function renderAccelRedirect(node: ProxySettings): string {
  const folders = new Map([
    ...listServedFolders(node).map(({ prefix, folder }) => [prefix, folder] as const),
    ...["/srv/app/", `${STORAGE_FOLDER}/`].map((folder) => [folder, folder] as const),
  ]);
  const locations = [...folders].map(
    ([prefix, folder]) =>
      `            location ${ACCEL_PREFIX}${prefix} { internal; alias ${folder}; if (!-f $request_filename) { return 404; } }\n`,
  );
  return `        if ($upstream_http_x_accel_redirect) { rewrite ^ ${ACCEL_PREFIX}$uri last; }
        location ^~ ${ACCEL_PREFIX} {
            internal;
            error_page 403 404 = @unsent;
            location ~ ^${ACCEL_PREFIX}.*(/\\.|/$) { return 404; }
${locations.join("")}            return 404;
        }
        location @unsent {
            access_log syslog:server=unix:/dev/log,nohostname unsent;
            add_header ${PROXY_ERROR_HEADER} 1 always;
            return 502;
        }
`;
}

function renderCommonSettings(name: string, workers: string, node: ProxySettings): string {
  const buffer = Math.max(MIN_HEADER_BUFFER_BYTES, node.maxHeaderSize ?? 0);
  const temporaryFolders = ["client_body", "fastcgi", "proxy", "scgi", "uwsgi"].map(
    (kind) => `    ${kind}_temp_path ${PROXY_RUNTIME_FOLDER}/${kind};\n`,
  );
  return `daemon off;
worker_processes ${workers};
pid ${PROXY_RUNTIME_FOLDER}/${name}.pid;
error_log stderr;
events { worker_connections 16384; }

http {
${servesStaticFiles(node) ? FILE_TYPES : BASIC_TYPES}    default_type application/octet-stream;
    access_log off;
    log_format unsent "Cannot send the file in X-Accel-Redirect; it must be a static URL or the absolute path of a file in the release or a shared folder: $upstream_http_x_accel_redirect";
    server_tokens off;
    sendfile on;
${temporaryFolders.join("")}
    # HAProxy enforces the limits and timeouts, filters the headers, and closes idle connections first.
    client_max_body_size 0;
    client_body_timeout 1d;
    send_timeout 1d;
    proxy_read_timeout 1d;
    proxy_send_timeout 1d;
    keepalive_timeout ${KEEP_ALIVE_SECONDS};
    ignore_invalid_headers off;
    large_client_header_buffers 4 ${buffer};
    proxy_buffer_size ${buffer};
    proxy_buffers 4 ${buffer};

    # No keep-alive: nginx takes 103 Early Hints for the response, and then relays the rest until the connection closes.
    upstream haproxy { server unix:${PROXY_RUNTIME_FOLDER}/return.sock; }
    map $http_upgrade $proxied_connection { "" close; default upgrade; }
    proxy_http_version 1.1;
    proxy_set_header Host $http_host;
    proxy_set_header Upgrade $http_upgrade;
    proxy_set_header Connection $proxied_connection;
    # Rack obeys these headers, with which a client could otherwise choose the file.
    proxy_set_header X-Sendfile-Type "";
    proxy_set_header X-Accel-Mapping /srv/app=/srv/app;
    proxy_pass_header Server;
    proxy_redirect off;
    proxy_buffering off;
    proxy_max_temp_file_size 0;
    proxy_request_buffering off;
`;
}
