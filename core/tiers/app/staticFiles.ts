import { renderSystemdSandbox } from "../../base/confinement";
import { type ConfigFile, file, SERVER_SCRIPTS_DIR } from "../../base/file";
import { type AppOptions, normalizeReleasePath } from "./options";
import { CURRENT_RELEASE_SYMLINK, KEEP_ALIVE_SECONDS } from "./runtime";

// With `static`, nginx listens on the group's port. It serves existing files, and forwards all other requests to the
// application, which then listens on the loopback interface.

/** Where the application listens when nginx is in front of it. */
export const PROXIED_APP_ENDPOINT = { internal: "127.0.0.1", port: 9202 };

export const STATIC_SERVER_UNIT = "app-static.service";

/** The file that overrides LISTEN_ADDRESS and LISTEN_PORT in app.service. */
export const PROXIED_APP_ENVIRONMENT_FILE = "/etc/ha-cluster/app-proxied.env";

const NGINX_CONFIG = "/etc/app/nginx.conf";
const NGINX_RUNTIME_FOLDER = "/run/app-static";
const MIN_HEADER_BUFFER_BYTES = 32_768;

type StaticServerSettings = AppOptions & { internal: string; port: number; maxHeaderSize?: number };

export function servesStaticFiles(options: { static?: object | undefined }): boolean {
  return Object.keys(options.static ?? {}).length > 0;
}

/** Returns a URL path of `static` with one trailing slash. */
export function normalizeUrlPrefix(path: string): string {
  return path.replace(/\/?$/, "/");
}

/** Renders nginx's configuration and systemd unit. Empty if the group has no `static` folder. */
export function renderStaticServerFiles(node: StaticServerSettings): ConfigFile[] {
  if (!servesStaticFiles(node)) return [];
  const { internal, port } = PROXIED_APP_ENDPOINT;
  return [
    file(NGINX_CONFIG, renderNginxConfig(node)),
    file(PROXIED_APP_ENVIRONMENT_FILE, `LISTEN_ADDRESS=${internal}\nLISTEN_PORT=${port}\n`),
    file(
      `/etc/systemd/system/${STATIC_SERVER_UNIT}`,
      `[Unit]
Description=Static files of the application (nginx)
# nginx listens only while the application does: HAProxy retries a refused connection elsewhere, but not a 502.
BindsTo=app.service
After=app.service
StartLimitIntervalSec=0

[Service]
User=www-data
Group=www-data
RuntimeDirectory=app-static
WorkingDirectory=${CURRENT_RELEASE_SYMLINK}
ExecStart=/bin/sh -c 'until [ "$$(${SERVER_SCRIPTS_DIR}/ask.sh tcp ${internal} ${port} 1)" = open ]; do sleep 0.5; done; exec nginx -p "$$(pwd -P)" -c ${NGINX_CONFIG}'
Restart=always
RestartSec=1
LimitNOFILE=65536
${renderSystemdSandbox()}`,
    ),
  ];
}

function renderNginxConfig({ static: folders = {}, internal, port, maxHeaderSize = 0 }: StaticServerSettings): string {
  const forward = `proxy_pass http://${PROXIED_APP_ENDPOINT.internal}:${PROXIED_APP_ENDPOINT.port};`;
  const buffer = Math.max(MIN_HEADER_BUFFER_BYTES, maxHeaderSize);
  const locations = new Map([["/", forward]]);
  for (const [path, folder] of Object.entries(folders).sort())
    locations.set(
      normalizeUrlPrefix(path),
      `alias ${normalizeReleasePath(folder)}/; if (!-f $request_filename) { ${forward} }`,
    );
  return `daemon off;
worker_processes auto;
pid ${NGINX_RUNTIME_FOLDER}/nginx.pid;
error_log stderr;
events { worker_connections 32768; }

http {
    include /etc/nginx/mime.types;
    types { text/javascript mjs; }
    default_type application/octet-stream;
    access_log off;
    server_tokens off;
    sendfile on;
${["client_body", "fastcgi", "proxy", "scgi", "uwsgi"].map((name) => `    ${name}_temp_path ${NGINX_RUNTIME_FOLDER}/${name};\n`).join("")}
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

    map $http_upgrade $proxied_connection { "" close; default upgrade; }
    proxy_http_version 1.1;
    proxy_set_header Host $http_host;
    proxy_set_header Upgrade $http_upgrade;
    proxy_set_header Connection $proxied_connection;
    proxy_redirect off;
    proxy_buffering off;
    proxy_request_buffering off;

    server {
        listen ${internal}:${port} backlog=4096;
        # Never serve hidden files such as .env.
        location ~ /\\.(?!well-known/) { ${forward} }
${[...locations].map(([prefix, body]) => `        location ${prefix} { ${body} }\n`).join("")}    }
}
`;
}
