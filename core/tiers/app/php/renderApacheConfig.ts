import { normalizeReleasePath } from "../options.ts";
import { MAX_HEADER_COUNT, NO_RESPONSE_HEADER, PROXIED_HTTPS_ADDRESS } from "../proxy/proxySettings.ts";
import { KEEP_ALIVE_SECONDS, type RuntimeSettings } from "../runtime.ts";
import { DATA_FOLDER_SECTIONS_PATH, renderDataFolderMacro } from "./dataFolders.ts";
import { computePostLimit } from "./phpSettings.ts";
import { FPM_WORKER_URL } from "./scriptGuard.ts";

export const APACHE_HOOKS_PATH = "/etc/app/apache.lua";

/** Apache's default `LimitRequestBody`. */
const MIN_BODY_LIMIT_BYTES = 1024 ** 3;

const HIDDEN_NAME_PATTERN = "/[.](?!well-known(/|$))";

const APACHE_MODULES = [
  ...["mpm_event", "authz_core", "authz_host", "authz_user", "authn_core", "authn_file", "auth_basic", "access_compat"],
  ...["alias", "deflate", "dir", "env", "expires", "filter", "headers", "mime", "proxy", "proxy_fcgi", "remoteip"],
  ...["autoindex", "rewrite", "setenvif", "lua", "xsendfile", "macro"],
  ...["auth_digest", "authz_groupfile", "brotli", "include", "negotiation", "speling", "substitute"],
];

/** Apache answers 503 if PHP's process dies, and 404 if it cannot send the file that `X-Sendfile` names. */
const MAY_BE_APACHE_ERROR = `"expr=%{REQUEST_STATUS} in {'404', '503'} && %{REQUEST_FILENAME} =~ /^proxy:/"`;

/** Renders apache.conf. The number of threads is set on the command line, because it depends on the server. */
export function renderApacheConfig({ phpSettings = {}, maxHeaderSize, documentRoot }: RuntimeSettings): string {
  const postLimit = computePostLimit(phpSettings);
  return `ServerRoot /usr/lib/apache2
${APACHE_MODULES.map((name) => `LoadModule ${name}_module modules/mod_${name}.so\n`).join("")}
Listen \${LISTEN_ADDRESS}:\${LISTEN_PORT}
Listen ${PROXIED_HTTPS_ADDRESS}:\${LISTEN_PORT}
ListenBacklog 4096
ServerName \${SERVER_NAME}
DefaultRuntimeDir /run/app
PidFile /run/app/apache.pid
ErrorLog syslog:daemon
ServerTokens Prod
TraceEnable Off
TypesConfig /etc/mime.types
AddType application/json .map
AddType application/toml .toml
AddType application/yaml .yaml .yml
AddType application/rss+xml .rss
<Files apple-app-site-association>
    ForceType application/json
</Files>
LimitRequestBody ${postLimit === Infinity ? 0 : Math.max(postLimit, MIN_BODY_LIMIT_BYTES)}
LimitRequestFields ${MAX_HEADER_COUNT}
${maxHeaderSize === undefined ? "" : renderLargeHeaderSettings(maxHeaderSize)}
# HAProxy enforces the timeouts, and closes idle connections first.
Timeout 3600
KeepAliveTimeout ${KEEP_ALIVE_SECONDS}
# A connection's Lua state grows with each request.
MaxKeepAliveRequests 1000
# A process whose threads are all busy stalls or closes its connections, so a single process has all the threads.
StartServers 1
ServerLimit 1
# With sendfile, a slow download occupies neither a thread nor memory.
EnableSendfile On
EnableMMAP Off
SendBufferSize 131072
AsyncRequestWorkerFactor 64

# These headers can be trusted, because only the load balancers reach this port (/etc/nftables.conf).
RemoteIPHeader X-Real-IP
# Apache accepts a private client address only from an internal proxy.
RemoteIPInternalProxy 0.0.0.0/1 128.0.0.0/1
# runtime-php.sh makes .htaccess files read CLIENT_HTTPS instead of %{HTTPS}.
SetEnvIf X-Forwarded-Proto ^ CLIENT_HTTPS=off
SetEnvIf X-Forwarded-Proto ^https$ CLIENT_HTTPS=on HTTPS=on
# Decoding %2F lets access rules see the same path as an application that decodes it.
AllowEncodedSlashes On
# Requests that reached the load balancer over HTTPS arrive here, so that Apache reports that scheme and its port.
<VirtualHost ${PROXIED_HTTPS_ADDRESS}>
    ServerName https://\${SERVER_NAME}:443
    AllowEncodedSlashes On
</VirtualHost>

# The last DocumentRoot applies. Laravel and Symfony use public/, and Drupal uses web/.
DocumentRoot \${RELEASE}
<IfFile \${RELEASE}/web/index.php>
    <IfFile !\${RELEASE}/index.php>
        <IfFile !\${RELEASE}/.htaccess>
            <IfFile !\${RELEASE}/index.html>
                DocumentRoot \${RELEASE}/web
            </IfFile>
        </IfFile>
    </IfFile>
</IfFile>
<IfFile \${RELEASE}/public/index.php>
    DocumentRoot \${RELEASE}/public
</IfFile>
${documentRoot === undefined ? "" : renderDocumentRoot(documentRoot)}# Hide files such as .git and .env. A path such as /wiki/.NET names no file, and reaches the application.
<LocationMatch "${HIDDEN_NAME_PATTERN}">
    <If "%{REQUEST_FILENAME} =~ m#${HIDDEN_NAME_PATTERN}# && -e %{REQUEST_FILENAME}">
        Redirect 404
    </If>
</LocationMatch>
IndexIgnore .*

# php-fpm ignores a request body without Content-Length, so Apache must buffer a chunked body.
SetEnvIfNoCase Transfer-Encoding chunked proxy-sendcl=1
# Forward streamed output when PHP pauses. Without retry=0, one failed connection would disable PHP for a minute.
<Proxy "${FPM_WORKER_URL}">
    ProxySet flushpackets=auto retry=0
</Proxy>
# Apache's own error pages get only the first value, and the application's get both.
Header always set ${NO_RESPONSE_HEADER} 1 ${MAY_BE_APACHE_ERROR}
Header onsuccess set ${NO_RESPONSE_HEADER} 0 ${MAY_BE_APACHE_ERROR}

XSendFile On
XSendFilePath /srv/app
XSendFilePath /srv/app_shared
<IfDirective XSendFileUnescape>
    XSendFileUnescape Off
</IfDirective>

<Directory />
    Require all denied
</Directory>
<Directory /srv/app>
    Require all granted
    Options FollowSymLinks
    AllowOverride All
    CGIPassAuth On
    DirectoryIndex index.php index.html
    FallbackResource /index.php
    # .php has no type, so MultiViews would not find scripts.
    MultiviewsMatch Handlers Filters
    AddHandler default-handler .php
</Directory>
${renderDataFolderMacro(APACHE_HOOKS_PATH)}IncludeOptional ${DATA_FOLDER_SECTIONS_PATH}
<FilesMatch "\\.php$">
    SetHandler "proxy:${FPM_WORKER_URL}"
    # This applies after a \`SetHandler None\`, in place of any handler that would turn PHP on again.
    AddHandler default-handler .php
</FilesMatch>
# Whatever handler a .htaccess file selects, PHP source is either run or refused.
LuaScope conn
LuaCodeCache forever
LuaHookFixups ${APACHE_HOOKS_PATH} guard_scripts
`;
}

function renderLargeHeaderSettings(maxHeaderSize: number): string {
  return `LimitRequestFieldSize ${maxHeaderSize}
LuaOutputFilter JOIN_HEADERS ${APACHE_HOOKS_PATH} join_headers
AddOutputFilter JOIN_HEADERS .php .html .htm
`;
}

/** Only the sample application may lack the folder; runtime-php.sh refuses any other release without it. */
function renderDocumentRoot(folder: string): string {
  const path = `\${RELEASE}${folder === "." ? "" : `/${normalizeReleasePath(folder)}`}`;
  return `<IfFile ${path}>\n    DocumentRoot ${path}\n</IfFile>\n`;
}
