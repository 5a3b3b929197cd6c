import { posix } from "node:path";
import { renderSystemdSandbox } from "../../../base/confinement.ts";
import { type ConfigFile, file, SERVER_SCRIPTS_DIR } from "../../../base/file.ts";
import { CURRENT_RELEASE_SYMLINK } from "../runtime.ts";
import { isStaticSite } from "../runtimeShorthands.ts";
import {
  PROXIED_APP_ENDPOINT,
  PROXY_RUNTIME_FOLDER,
  type ProxySettings,
  UPLOAD_SPOOL_FOLDER,
} from "./proxySettings.ts";
import { renderMainNginx, renderSharedNginx, renderSiteNginx } from "./renderNginx.ts";
import { renderProxyHaproxy } from "./renderProxyHaproxy.ts";

// The proxy on an application server. HAProxy listens on the group's port and queues the requests that need a worker.
// It passes static files and uploads to nginx. The queue is here because only the server knows how many workers it has,
// and sees the requests of all services and load balancers.

export const PROXY_UNIT = "app-static.service";

export const PROXY_CONFIG_PATHS = {
  haproxy: "/etc/app/haproxy.cfg",
  nginx: "/etc/app/nginx.conf",
  sharedNginx: "/etc/app/nginx-shared.conf",
  siteNginx: "/etc/app/nginx-site.conf",
};

/** The file that overrides LISTEN_ADDRESS and LISTEN_PORT in app.service. */
export const PROXIED_APP_ENVIRONMENT_FILE = "/etc/ha-cluster/app-proxied.env";

const UNIT_TEXT = `[Unit]
Description=Request queue, static files and uploads of the application (HAProxy and nginx)
# The port is open only while the application listens: load balancers retry a refused connection elsewhere, but not a 503.
BindsTo=app.service
After=app.service
StartLimitIntervalSec=0

[Service]
User=www-data
Group=www-data
EnvironmentFile=/etc/ha-cluster/app.env
RuntimeDirectory=${posix.basename(PROXY_RUNTIME_FOLDER)}
RuntimeDirectoryMode=0700
CacheDirectory=${posix.basename(UPLOAD_SPOOL_FOLDER)}
CacheDirectoryMode=0700
WorkingDirectory=${CURRENT_RELEASE_SYMLINK}
ExecStart=${SERVER_SCRIPTS_DIR}/start-proxy.sh ${PROXIED_APP_ENDPOINT.port}
# If the application crashes, HAProxy closes the port at once, but still answers the open requests with 502.
KillMode=mixed
ExecStopPost=-${SERVER_SCRIPTS_DIR}/wait-for-processes.sh TERM
KillSignal=SIGUSR1
SuccessExitStatus=SIGUSR1
TimeoutStopSec=5
Restart=always
RestartSec=1
LimitNOFILE=65536
${renderSystemdSandbox()}`;

/** Renders the proxy's configuration and systemd unit. Without a proxy, only a static site's nginx has a file. */
export function renderProxyFiles(node: ProxySettings): ConfigFile[] {
  const site = isStaticSite(node) ? [file(PROXY_CONFIG_PATHS.siteNginx, renderSiteNginx(node))] : [];
  if (!node.proxy) return site;
  const { internal, port } = PROXIED_APP_ENDPOINT;
  return [
    file(PROXY_CONFIG_PATHS.haproxy, renderProxyHaproxy(node, node.proxy)),
    file(PROXY_CONFIG_PATHS.nginx, renderMainNginx(node)),
    ...(node.shared?.length ? [file(PROXY_CONFIG_PATHS.sharedNginx, renderSharedNginx(node))] : []),
    ...site,
    file(PROXIED_APP_ENVIRONMENT_FILE, `LISTEN_ADDRESS=${internal}\nLISTEN_PORT=${port}\n`),
    file(`/etc/systemd/system/${PROXY_UNIT}`, UNIT_TEXT),
  ];
}
