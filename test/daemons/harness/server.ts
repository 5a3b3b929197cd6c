import { createHash } from "node:crypto";
import { createServer } from "node:http";
import type { Duplex } from "node:stream";
import type { ReceivedRequest } from "./haproxySandbox.ts";

let lastHealthCheck: ReceivedRequest | undefined;
let healthQuery = "";
let posts = 0;
const heldRequests = { arrived: 0, open: 0 };

/** Renders the accept header of RFC 6455, section 4.2.2. HAProxy verifies it for HTTP/2 clients. */
function renderAcceptHeader(key: string | undefined): string {
  if (key === undefined) return "";
  const hash = createHash("sha1").update(`${key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`).digest("base64");
  return `Sec-WebSocket-Accept: ${hash}\r\n`;
}

/**
 * Backend servers for HAProxy tests. Usage: server.ts ADDRESS=PORT… By default, the response is the request as JSON.
 *
 *   /checked       returns HAProxy's last health check request; call it directly, not through HAProxy
 *   /close         responds, and then stops listening
 *   /?status=204   responds with that status
 *   /?after=2      responds after that many seconds
 *   /?cookie=TEXT  responds with that Set-Cookie header
 *   /upload        responds once the request body has arrived
 *   /events        streams three lines, each with the time at which it was sent
 *   /hold          never responds
 *   /held          returns how many /hold requests have arrived, and how many are still open
 *   /set-health?status=404&after=2.5   applies those parameters to /healthz on every server
 *   /set-pages?status=500&after=2.5    applies them to everything but /healthz on this server
 *   /posts         returns how many POST requests all servers have received
 *
 * The `X-Served-By` header contains the server's address. An upgraded connection echoes all data that it receives.
 */
for (const endpoint of process.argv.slice(2)) {
  const [address, port] = endpoint.split("=");
  let pagesQuery = "";
  const server = createServer((request, response) => {
    const { method, url, httpVersion, rawHeaders } = request;
    if (method === "POST") posts++;
    if (url!.startsWith("/set-pages?")) pagesQuery = url!;
    if (url === "/posts" || url === pagesQuery) {
      response.end(String(posts));
      return;
    }
    if (url === "/upload") {
      request.resume().on("end", () => response.end());
      return;
    }
    if (url === "/events") {
      for (const delay of [0, 250, 500]) setTimeout(() => response.write(`${Date.now()}\n`), delay);
      setTimeout(() => response.end(), 750);
      return;
    }
    if (url === "/hold") {
      heldRequests.arrived++;
      heldRequests.open++;
      response.on("close", () => heldRequests.open--);
      return;
    }
    const headers = rawHeaders.flatMap((name, index): ReceivedRequest["headers"] =>
      index % 2 === 0 ? [[name.toLowerCase(), rawHeaders[index + 1]!]] : [],
    );
    const received: ReceivedRequest = { line: `${method!} ${url!} HTTP/${httpVersion}`, headers };
    if (url !== "/checked" && !headers.some(([name]) => name === "x-forwarded-for")) lastHealthCheck = received;
    if (url === "/close") server.close();
    response.setHeader("X-Served-By", address!);
    const cookie = /[?&]cookie=([^&]*)/.exec(url!)?.[1];
    if (cookie) response.setHeader("Set-Cookie", decodeURIComponent(cookie));
    if (url!.startsWith("/set-health?")) {
      healthQuery = url!;
      response.end();
      return;
    }
    const query = url === "/healthz" ? healthQuery : `${pagesQuery}&${url!}`;
    response.statusCode = Number(/status=(\d+)/.exec(query)?.[1] ?? 200);
    const answer = JSON.stringify(url === "/checked" ? lastHealthCheck : url === "/held" ? heldRequests : received);
    setTimeout(() => response.end(answer), Number(/after=([\d.]+)/.exec(query)?.[1] ?? 0) * 1000);
  })
    .on("upgrade", ({ headers }, socket: Duplex) => {
      socket.write(
        `HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${headers.upgrade!}\r\n${renderAcceptHeader(headers["sec-websocket-key"])}\r\n`,
      );
      socket.on("error", () => undefined).pipe(socket);
    })
    .listen(Number(port), address);
}
