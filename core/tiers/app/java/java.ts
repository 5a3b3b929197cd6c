import { file } from "../../../base/file";
import type { Capacity } from "../capacity";
import { CURRENT_RELEASE, type Runtime } from "../runtime";

const SETTINGS = "/etc/app/tomcat.xml";
const TOMCAT = "/usr/share/tomcat10/bin";
/** Tomcat's own, for uploads and compiled pages. On the disk: /run is a small part of the memory, and systemd needs it. */
const BASE = "/var/cache/app";
/** Of databases: where applications find it whatever they bring. */
const driverOf = (engine: string | undefined): string =>
  `/usr/share/java/${engine === "postgresql" ? "postgresql" : "mariadb-java-client"}.jar`;

/** Servlets and JSP under Tomcat 10: a release is an unpacked war file. Tomcat's own unit can't be told where to listen. */
export const java: Runtime = {
  capacity: { processes: 1, threads: 24 },
  fixed: "processes",
  hasAsyncWebSockets: true,
  service: {
    type: "simple",
    start: (engine) => `# Tomcat's own settings are for its group alone.
SupplementaryGroups=tomcat
CacheDirectory=app
# Pages of another release may be as old as this one's, and would be taken for them.
ExecStartPre=/bin/rm -rf ${BASE}/temp ${BASE}/work
ExecStartPre=/bin/mkdir ${BASE}/temp
ExecStartPre=/bin/ln -sfn /etc/tomcat10 ${BASE}/conf
ExecStart=/bin/sh -c 'exec java -Drelease="$$(readlink -e ${CURRENT_RELEASE})" -XX:MaxRAMPercentage=50 -Djava.awt.headless=true -Djava.io.tmpdir=${BASE}/temp -Dlisten.address=\${LISTEN_ADDRESS} -Dlisten.port=\${LISTEN_PORT} -Dcatalina.home=/usr/share/tomcat10 -Dcatalina.base=${BASE} -classpath ${TOMCAT}/bootstrap.jar:${TOMCAT}/tomcat-juli.jar:${driverOf(engine)} org.apache.catalina.startup.Bootstrap -config ${SETTINGS} start'
# What a Java program says that was told to end.
SuccessExitStatus=143
KillMode=mixed
`,
  },
  files: (capacity) => [file(SETTINGS, renderTomcat(capacity))],
  folder: BASE,
  says: [/ maxThreads="(\d+)"/],
  held: ["^tomcat", "^openjdk-", "^lib.*-java$"],
  sample: ["index.jsp", "WEB-INF/web.xml"],
};

/** Nobody but the load balancers reaches this port (/etc/nftables.conf): what they say of the client is true. */
function renderTomcat({ threads }: Capacity): string {
  return `<?xml version="1.0" encoding="UTF-8"?>
<Server port="-1">
  <Service name="app">
    <Connector address="\${listen.address}" port="\${listen.port}" maxThreads="${threads}" maxPostSize="-1" />
    <Engine name="app" defaultHost="app">
      <Host name="app" appBase="${BASE}/none" autoDeploy="false" deployOnStartup="false">
        <Valve className="org.apache.catalina.valves.RemoteIpValve" internalProxies=".*" remoteIpHeader="X-Real-IP" protocolHeader="X-Forwarded-Proto" />
        <Valve className="org.apache.catalina.valves.ErrorReportValve" showReport="false" showServerInfo="false" />
        <Context path="" docBase="\${release}">
          <!-- Tag libraries are looked for in the release alone: Tomcat's own jars have none, and cost seconds. -->
          <JarScanner scanClassPath="false" />
        </Context>
      </Host>
    </Engine>
  </Service>
</Server>
`;
}
