import { type ConfigFile, file, SERVER_SCRIPTS_DIR } from "../../../base/file.ts";
import { renderSystemdSandbox } from "../../../base/confinement.ts";
import { type RequestCapacity, withWorkerSizing, WORKER_TOTAL_FILE } from "../capacity.ts";
import { CURRENT_RELEASE_SYMLINK, type Runtime } from "../runtime.ts";
import { DATA_FOLDER_SECTIONS_PATH, GUARD_DATA_FOLDER_LUA, renderDataFolderList } from "./dataFolders.ts";
import { JOIN_HEADERS_LUA } from "./longHeaders.ts";
import {
  checkPhpSetting,
  OPEN_BASEDIR_ADDITIONS,
  PHP_INI_ENVIRONMENT,
  PHP_INI_PATH,
  renderPhpIni,
  renderPoolSettings,
} from "./phpSettings.ts";
import { PLAIN_FILES_LUA } from "./plainFiles.ts";
import { PREPEND_POOL_SETTINGS, renderPrependFile, storesSessions } from "./prependFile.ts";
import { APACHE_HOOKS_PATH, renderApacheConfig } from "./renderApacheConfig.ts";
import { FPM_SOCKET_PATH, SCRIPT_GUARD_LUA } from "./scriptGuard.ts";

const APACHE_CONFIG = "/etc/app/apache.conf";
const FPM_CONFIG = "/etc/app/php-fpm.conf";
/**
 * The path of a copy of php-fpm.conf with the process count computed for the server. A variable in the original file
 * would fail validation by the scripts of earlier ha-cluster versions.
 */
const AUTO_SIZED_FPM_CONFIG_PATH = "/run/app-php/php-fpm.conf";

/** By default, PHP would treat a shared folder as missing for up to 120 s after the storage is mounted. */
const FPM_SHARED_FOLDER_SETTINGS = "php_admin_value[realpath_cache_ttl] = 5\n";

/** Apache's threads beyond one for each PHP worker. They open, compress and start to send static files. */
const FILE_THREADS = 256;

const APACHE_THREAD_OPTIONS = ["ThreadLimit", "ThreadsPerChild", "MaxRequestWorkers"]
  .map((directive) => `-c "${directive} $$threads"`)
  .join(" ");

/**
 * PHP applications on php-fpm, behind Apache, which also serves static files. Both look up files on every request, so
 * they use the release's resolved path and restart for a new release. Otherwise a release would start serving before it
 * has been checked. `-e error` keeps Apache from logging the ignored lines of a .htaccess file on every request.
 */
export const php: Runtime = {
  scriptConstants: { PHP_OPEN_BASEDIR_ADDITIONS: OPEN_BASEDIR_ADDITIONS },
  capacity: { processes: 24, threads: 1, isAutoSized: true },
  fixedCapacitySetting: "threads",
  hasWebServer: true,
  memoryMibPerProcess: 1,
  supportedOptions: ["dependencies", "documentRoot", "phpSettings", "smtp"],
  systemdService: {
    unit: `Requires=app-php.service
After=app-php.service
`,
    type: "simple",
    start: () => `RuntimeDirectory=app
ExecStart=/bin/sh -c 'threads=$$(($$(cat ${WORKER_TOTAL_FILE}) + ${FILE_THREADS})); export RELEASE=$$(readlink -e ${CURRENT_RELEASE_SYMLINK}); ${SERVER_SCRIPTS_DIR}/mark-data-folders.pl >${DATA_FOLDER_SECTIONS_PATH} && exec apache2 -D FOREGROUND -e error -f ${APACHE_CONFIG} ${APACHE_THREAD_OPTIONS}'
KillMode=mixed
`,
  },
  renderConfigFiles: (settings) => {
    const { capacity, phpSettings, shared } = settings;
    const pool = [
      renderPoolSettings(phpSettings ?? {}),
      shared?.length ? FPM_SHARED_FOLDER_SETTINGS : "",
      PREPEND_POOL_SETTINGS,
    ];
    return [
      file(APACHE_CONFIG, renderApacheConfig(settings)),
      file(APACHE_HOOKS_PATH, [PLAIN_FILES_LUA, SCRIPT_GUARD_LUA, GUARD_DATA_FOLDER_LUA, JOIN_HEADERS_LUA].join("\n")),
      renderDataFolderList(settings),
      renderPrependFile(settings),
      file(FPM_CONFIG, renderPhpFpmConfig(capacity) + pool.join("")),
      renderFpmUnit(capacity),
      ...(phpSettings ? [file(PHP_INI_PATH, renderPhpIni(phpSettings))] : []),
    ];
  },
  renderEnvironment: ({ phpSettings }) => (phpSettings ? PHP_INI_ENVIRONMENT : ""),
  countConnectionsPerWorker: (options) => (storesSessions(options) ? 2 : 1),
  checkSetting: checkPhpSetting,
  heldPackages: ["^php", "^apache2", "^libapache2-"],
  sampleAppFiles: ["index.php"],
};

function renderPhpFpmConfig({ processes }: RequestCapacity): string {
  return `[global]
error_log = syslog
; After SIGQUIT, the time for scripts that continue after fastcgi_finish_request().
process_control_timeout = 30

[app]
user = www-data
group = www-data
listen = ${FPM_SOCKET_PATH}
; A dynamic pool grows by a few processes a second, while requests and health checks wait.
pm = static
pm.max_children = ${processes}
; Whatever leaks goes with its process, before it fills the machine's memory.
pm.max_requests = 1000
security.limit_extensions = .php .html .htm
clear_env = no
catch_workers_output = yes
decorate_workers_output = no
`;
}

/** Renders php-fpm's systemd unit, which finds the binary with a glob because its name contains the PHP version. */
function renderFpmUnit(capacity: RequestCapacity): ConfigFile {
  const resize = "s/^pm.max_children .*/pm.max_children = $$HA_WORKERS/";
  const [fit, settings] = capacity.isAutoSized
    ? [`sed "${resize}" ${FPM_CONFIG} >${AUTO_SIZED_FPM_CONFIG_PATH} && `, AUTO_SIZED_FPM_CONFIG_PATH]
    : ["", FPM_CONFIG];
  const unit = `[Unit]
Description=PHP of the application
PartOf=app.service
StartLimitIntervalSec=0

[Service]
Type=notify
User=www-data
Group=www-data
EnvironmentFile=/etc/ha-cluster/app.env
EnvironmentFile=/etc/ha-cluster/secrets/app.env
LoadCredential=settings:/etc/ha-cluster/app.env
LoadCredential=login:/etc/ha-cluster/secrets/app.env
RuntimeDirectory=app-php
ExecStart=/bin/sh -c '. ${SERVER_SCRIPTS_DIR}/session-login.sh; ${fit}exec "$$(ls /usr/sbin/php-fpm* | sort -V | tail -n 1)" --nodaemonize --fpm-config ${settings}'
KillMode=mixed
KillSignal=SIGQUIT
TimeoutStopSec=35
Restart=on-failure
RestartSec=1
OOMPolicy=continue
${renderSystemdSandbox()}`;
  return file("/etc/systemd/system/app-php.service", withWorkerSizing(unit, capacity));
}
