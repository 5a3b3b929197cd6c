import type { RawStack } from "../../../support/specs.ts";

/** The body of the file that only X-Sendfile or X-Accel-Redirect can reach. */
export const PRIVATE_FILE = { "private/report.txt": "report" };

/**
 * An application for each way of running one. The query string is the argument of each path:
 *
 * - `/pay` logs "paid ARGUMENT", and its process dies without a response.
 * - `/headers` responds with that many headers, and `/long` with one header of that length.
 * - `/send` responds with the header `NAME=VALUE`.
 * - `/stream` sends the time that often, every 50 ms.
 * - `/hints` sends 103 Early Hints first.
 */
export const PROBE_APPLICATIONS: Record<string, { group: RawStack; files: Record<string, string> }> = {
  php: {
    group: { runtime: "php" },
    files: {
      "index.php": `<?php
$argument = $_SERVER["QUERY_STRING"];
switch (strtok($_SERVER["REQUEST_URI"], "?")) {
    case "/pay": syslog(LOG_INFO, "paid $argument"); posix_kill(getmypid(), 9);
    case "/headers": for ($i = 0; $i < $argument; $i++) header("X-Big-$i: a"); break;
    case "/long": header("X-Big: " . str_repeat("a", $argument)); break;
    case "/send": header(str_replace("=", ": ", $argument)); break;
    case "/status": http_response_code((int) $argument); break;
}
echo "page";
`,
    },
  },
  python: {
    group: { runtime: "python", static: { "/files": "files" } },
    files: {
      "wsgi.py": `import os, syslog, time
def application(environ, start):
    path, argument, headers = environ["PATH_INFO"], environ["QUERY_STRING"], []
    if path == "/pay":
        syslog.syslog("paid " + argument)
        os.kill(os.getpid(), 9)
    if path == "/headers":
        headers = [("X-Big-%d" % i, "a") for i in range(int(argument))]
    if path == "/long":
        headers = [("X-Big", "a" * int(argument))]
    if path == "/send":
        headers = [tuple(argument.split("="))]
    start("200 OK", headers)
    return [b"page"]
`,
    },
  },
  rails: {
    group: { runtime: "rails", static: { "/": "public" } },
    files: {
      "config.ru": `run ->(env) do
  argument = env["QUERY_STRING"]
  headers = case env["PATH_INFO"]
    when "/pay" then $stderr.puts("paid #{argument}"); Process.kill(9, $$)
    when "/headers" then (0...argument.to_i).to_h { |i| ["x-big-#{i}", "a"] }
    when "/long" then { "x-big" => "a" * argument.to_i }
    when "/send" then [argument.split("=")].to_h
    else {}
  end
  [200, headers, ["page"]]
end
`,
    },
  },
  java: {
    group: { runtime: "java" },
    files: {
      // Only an error page accepts PUT.
      "index.jsp": `<%@ page session="false" isErrorPage="true" trimDirectiveWhitespaces="true" %><%
String argument = request.getQueryString();
switch (request.getRequestURI()) {
  case "/pay": System.err.println("paid " + argument); Runtime.getRuntime().halt(1);
  case "/headers": for (int i = 0; i < Integer.parseInt(argument); i++) response.setHeader("X-Big-" + i, "a"); break;
  case "/long": response.setHeader("X-Big", "a".repeat(Integer.parseInt(argument))); break;
  case "/send": response.setHeader(argument.split("=")[0], argument.split("=")[1]);
}
out.print("page");
%>`,
      "WEB-INF/web.xml": `<web-app xmlns="https://jakarta.ee/xml/ns/jakartaee" version="5.0">
  <servlet><servlet-name>page</servlet-name><jsp-file>/index.jsp</jsp-file></servlet>
  <servlet-mapping><servlet-name>page</servlet-name><url-pattern>/</url-pattern></servlet-mapping>
</web-app>
`,
    },
  },
  command: {
    group: { runtime: "python", command: "node server.js", release: ".", static: { "/": "files" } },
    files: {
      "server.js": `require("http").createServer((request, response) => {
  const [path, argument] = request.url.split("?");
  if (path === "/pay") {
    console.log("paid " + argument);
    process.kill(process.pid, 9);
  }
  if (path === "/headers") for (let i = 0; i < argument; i++) response.setHeader("X-Big-" + i, "a");
  if (path === "/long") response.setHeader("X-Big", "a".repeat(argument));
  if (path === "/send") response.setHeader(...argument.split("="));
  if (path === "/hints") response.writeEarlyHints({ link: "</a.css>; rel=preload; as=style" });
  if (path !== "/stream") return request.resume().on("end", () => setTimeout(() => response.end("page"), 20));
  let left = argument;
  const timer = setInterval(() => (left-- ? response.write(Date.now() + "\\n") : response.end()), 50);
  response.on("close", () => clearInterval(timer));
}).listen(process.env.PORT);
`,
    },
  },
};
