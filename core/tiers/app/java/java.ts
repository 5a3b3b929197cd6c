import { type ConfigFile, file } from "../../../base/file.ts";
import { normalizeReleasePath } from "../options.ts";
import { MAX_HEADER_COUNT } from "../proxy/proxySettings.ts";
import {
  CURRENT_RELEASE_SYMLINK,
  type AppService,
  type AppServiceSettings,
  renderExecStartInRelease,
  type Runtime,
  type RuntimeSettings,
} from "../runtime.ts";

const CONFIG_FOLDER = "/etc/app";
const TOMCAT_CONFIG = `${CONFIG_FOLDER}/tomcat.xml`;
const TOMCAT_BIN = "/usr/share/tomcat10/bin";
/** Tomcat's working directory for uploads and compiled pages. It is on disk because /run is small and systemd depends on it. */
const CATALINA_BASE = "/var/cache/app";
/** The path of the database engine's JDBC driver, which is on every application's class path. */
const getJdbcDriverPath = (engine: string | undefined): string =>
  `/usr/share/java/${engine === "postgresql" ? "postgresql" : "mariadb-java-client"}.jar`;

/** Servlets and JSP on Tomcat 10. A release is an unpacked WAR file. Debian's Tomcat unit is not used, because it cannot be given a listen address. */
export const java: Runtime = {
  capacity: { processes: 1, threads: 24, isAutoSized: true },
  fixedCapacitySetting: "processes",
  hasAsyncWebSockets: true,
  sendsFilesWithoutThread: true,
  supportedOptions: ["command", "jar", "static"],
  systemdService: {
    type: "simple",
    start: (engine) => `# Tomcat's own settings are for its group alone.
SupplementaryGroups=tomcat
CacheDirectory=app
# Pages of another release may be as old as this one's, and would be taken for them.
ExecStartPre=/bin/rm -rf ${CATALINA_BASE}/temp ${CATALINA_BASE}/work
ExecStartPre=/bin/mkdir ${CATALINA_BASE}/temp
ExecStartPre=/bin/ln -sfn /etc/tomcat10 ${CATALINA_BASE}/conf
ExecStart=/bin/sh -c 'exec java -Drelease="$$(readlink -e ${CURRENT_RELEASE_SYMLINK})" -XX:MaxRAMPercentage=50 -Djava.awt.headless=true -Djava.io.tmpdir=${CATALINA_BASE}/temp -Dha.workers=$$HA_WORKERS -Dlisten.address=\${LISTEN_ADDRESS} -Dlisten.port=\${LISTEN_PORT} -Dcatalina.home=/usr/share/tomcat10 -Dcatalina.base=${CATALINA_BASE} -classpath ${TOMCAT_BIN}/bootstrap.jar:${TOMCAT_BIN}/tomcat-juli.jar:${getJdbcDriverPath(engine)} org.apache.catalina.startup.Bootstrap -config ${TOMCAT_CONFIG} start'
# What a Java program says that was told to end.
SuccessExitStatus=143
KillMode=mixed
`,
  },
  planCustomService: planJarService,
  renderConfigFiles: (settings) => [file(TOMCAT_CONFIG, renderTomcatConfig(settings)), ...renderUploadGuard(settings)],
  cacheDirectory: CATALINA_BASE,
  heldPackages: ["^tomcat", "^openjdk-", "^lib.*-java$"],
  sampleAppFiles: ["index.jsp", "WEB-INF/web.xml"],
};

/** Runs an executable jar. The SERVER_* variables configure Spring Boot's embedded server. */
function planJarService({ jar, internal, port, maxHeaderSize }: AppServiceSettings): AppService | undefined {
  if (jar === undefined) return undefined;
  const headerLimit =
    maxHeaderSize === undefined
      ? ""
      : ` SERVER_MAXHTTPREQUESTHEADERSIZE=${maxHeaderSize} SERVER_TOMCAT_MAXHTTPRESPONSEHEADERSIZE=${maxHeaderSize}`;
  return {
    type: "simple",
    start: () => `Environment=PORT=${port} SERVER_PORT=${port} SERVER_ADDRESS=${internal}${headerLimit}
Environment=SERVER_FORWARDHEADERSSTRATEGY=native SERVER_TOMCAT_REMOTEIP_INTERNALPROXIES=.+ SERVER_TOMCAT_REMOTEIP_REMOTEIPHEADER=X-Real-IP
${renderExecStartInRelease(`java -XX:MaxRAMPercentage=50 -Djava.io.tmpdir=\${TMPDIR} -jar ${jar}`)}SuccessExitStatus=143
`,
  };
}

/**
 * Renders the rule that refuses pages in shared and writable folders, where a visitor may have put them. The servlet
 * path includes a welcome file, and `SCRIPT_FILENAME` has its symlinks resolved.
 */
function renderUploadGuard({ shared = [], writable = [] }: RuntimeSettings): ConfigFile[] {
  const folders = [...shared, ...writable].map((folder) => RegExp.escape(normalizeReleasePath(folder)));
  if (folders.length === 0) return [];
  const rule = String.raw`RewriteCond %{SERVLET_PATH} .*\.jspx?
RewriteCond %{SCRIPT_FILENAME} /srv/(app_shared|app/releases/[^/]+)/(${folders.join("|")})/.*
RewriteRule .* - [F]
`;
  return [file(`${CONFIG_FOLDER}/rewrite.config`, rule)];
}

/**
 * Renders Tomcat's configuration. Tomcat trusts forwarded client headers, because the firewall (/etc/nftables.conf)
 * admits only the load balancers. Without `txBufSize`, the kernel buffers megabytes for each slow download.
 */
function renderTomcatConfig(settings: RuntimeSettings): string {
  const { capacity, shared, maxHeaderSize } = settings;
  const [guardFolder, guardValve] =
    renderUploadGuard(settings).length > 0
      ? [
          ` xmlBase="${CONFIG_FOLDER}"`,
          '\n        <Valve className="org.apache.catalina.valves.rewrite.RewriteValve" />',
        ]
      : ["", ""];
  const threads = capacity.isAutoSized ? "${ha.workers}" : capacity.threads;
  const headerLimit = maxHeaderSize === undefined ? "" : ` maxHttpHeaderSize="${maxHeaderSize}"`;
  // Shared folders are symlinks, which Tomcat does not follow by default.
  const resources = shared?.length ? '\n          <Resources allowLinking="true" />' : "";
  return `<?xml version="1.0" encoding="UTF-8"?>
<Server port="-1">
  <Service name="app">
    <Connector address="\${listen.address}" port="\${listen.port}" maxThreads="${threads}" acceptCount="4096" socket.txBufSize="131072" maxPostSize="-1" maxHeaderCount="${MAX_HEADER_COUNT}"${headerLimit} />
    <Engine name="app" defaultHost="app">
      <Host name="app" appBase="${CATALINA_BASE}/none" autoDeploy="false" deployOnStartup="false"${guardFolder}>
        <Valve className="org.apache.catalina.valves.RemoteIpValve" internalProxies=".*" remoteIpHeader="X-Real-IP" protocolHeader="X-Forwarded-Proto" />
        <Valve className="org.apache.catalina.valves.ErrorReportValve" showReport="false" showServerInfo="false" />${guardValve}
        <Context path="" docBase="\${release}">
          <!-- Tag libraries are looked for in the release alone: Tomcat's own jars have none, and cost seconds. -->
          <JarScanner scanClassPath="false" />${resources}
        </Context>
      </Host>
    </Engine>
  </Service>
</Server>
`;
}
