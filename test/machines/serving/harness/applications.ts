import type { RawStack } from "../../../support/specs.ts";

/** While this file exists, the applications answer /healthz with 500. */
export const UNHEALTHY_FILE = "/srv/unhealthy";

/**
 * The same application for each runtime. A page waits for the milliseconds in its query string and answers "page". A
 * PUT is answered with the MD5 of its body. The files of `folder` are served under /files/.
 */
export const APPLICATIONS: Record<string, { keys: RawStack; folder: string; files: Record<string, string> }> = {
  php: {
    keys: {},
    folder: "files",
    files: {
      "index.php": `<?php
if ($_SERVER["REQUEST_URI"] === "/healthz" && file_exists("${UNHEALTHY_FILE}")) http_response_code(500);
if ($_SERVER["QUERY_STRING"]) usleep(1000 * (int) $_SERVER["QUERY_STRING"]);
echo $_SERVER["REQUEST_METHOD"] === "PUT" ? md5_file("php://input") : "page";
`,
    },
  },
  python: {
    keys: { static: { "/files": "files" } },
    folder: "files",
    files: {
      "wsgi.py": `import hashlib, os, time
def application(environ, start):
    is_unhealthy = environ["PATH_INFO"] == "/healthz" and os.path.exists("${UNHEALTHY_FILE}")
    if environ["QUERY_STRING"]:
        time.sleep(int(environ["QUERY_STRING"]) / 1000)
    body = hashlib.md5(environ["wsgi.input"].read()).hexdigest() if environ["REQUEST_METHOD"] == "PUT" else "page"
    start("500 Unhealthy" if is_unhealthy else "200 OK", [("Content-Length", str(len(body)))])
    return [body.encode()]
`,
    },
  },
  rails: {
    keys: { static: { "/": "public" } },
    folder: "public/files",
    files: {
      "config.ru": `require "digest/md5"
run ->(env) do
  sleep(env["QUERY_STRING"].to_i / 1000.0)
  status = env["PATH_INFO"] == "/healthz" && File.exist?("${UNHEALTHY_FILE}") ? 500 : 200
  [status, {}, [env["REQUEST_METHOD"] == "PUT" ? Digest::MD5.hexdigest(env["rack.input"].read) : "page"]]
end
`,
    },
  },
  java: {
    keys: {},
    folder: "files",
    files: {
      // Only an error page accepts PUT.
      "index.jsp": `<%@ page session="false" isErrorPage="true" trimDirectiveWhitespaces="true" %><%
if (request.getRequestURI().equals("/healthz") && new java.io.File("${UNHEALTHY_FILE}").exists()) response.setStatus(500);
if (request.getQueryString() != null) Thread.sleep(Long.parseLong(request.getQueryString()));
out.print(!request.getMethod().equals("PUT") ? "page" : java.util.HexFormat.of().formatHex(
    java.security.MessageDigest.getInstance("MD5").digest(request.getInputStream().readAllBytes())));
%>`,
      "WEB-INF/web.xml": `<web-app xmlns="https://jakarta.ee/xml/ns/jakartaee" version="5.0">
  <servlet><servlet-name>page</servlet-name><jsp-file>/index.jsp</jsp-file></servlet>
  <servlet-mapping><servlet-name>page</servlet-name><url-pattern>/healthz</url-pattern><url-pattern></url-pattern></servlet-mapping>
</web-app>
`,
    },
  },
};
