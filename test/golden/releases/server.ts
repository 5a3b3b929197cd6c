import { createHash } from "node:crypto";
import { createServer } from "node:http";
import type { Duplex } from "node:stream";
import type { Asked } from "./passage";

let checked: Asked | undefined;
let healthQuery = "";
const held = { arrived: 0, open: 0 };

/** RFC 6455 section 4.2.2; haproxy looks at it where the client speaks HTTP/2. */
function accepted(key: string | undefined): string {
  if (key === undefined) return "";
  const hash = createHash("sha1").update(`${key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`).digest("base64");
  return `Sec-WebSocket-Accept: ${hash}\r\n`;
}

/**
 * What stands behind haproxy, until it is told to end; usage: server.ts ADDRESS=PORT… It answers with what it was asked:
 *
 *   /checked       with what haproxy itself asked last; to be asked without it
 *   /close         and listens no more
 *   /?status=204   with that status
 *   /?after=2      after so many seconds
 *   /upload        when the body has arrived
 *   /hold          never
 *   /held          with the numbers of /hold requests that have arrived and that are still open
 *   /set-health?status=404&after=2.5   makes /healthz of every server respond like that
 *
 * A header `X-Served-By` has its own address. One that wants another protocol gets one that says what it hears.
 */
for (const place of process.argv.slice(2)) {
  const [address, port] = place.split("=");
  const server = createServer((request, response) => {
    const { method, url, httpVersion, rawHeaders } = request;
    if (url === "/upload") {
      request.resume().on("end", () => response.end());
      return;
    }
    if (url === "/hold") {
      held.arrived++;
      held.open++;
      response.on("close", () => held.open--);
      return;
    }
    const headers = rawHeaders.flatMap((name, index): Asked["headers"] =>
      index % 2 === 0 ? [[name.toLowerCase(), rawHeaders[index + 1]!]] : [],
    );
    const asked: Asked = { line: `${method!} ${url!} HTTP/${httpVersion}`, headers };
    if (url !== "/checked" && !headers.some(([name]) => name === "x-forwarded-for")) checked = asked;
    if (url === "/close") server.close();
    response.setHeader("X-Served-By", address!);
    if (url!.startsWith("/set-health?")) {
      healthQuery = url!;
      response.end();
      return;
    }
    const query = url === "/healthz" ? healthQuery : url!;
    response.statusCode = Number(/status=(\d+)/.exec(query)?.[1] ?? 200);
    const answer = JSON.stringify(url === "/checked" ? checked : url === "/held" ? held : asked);
    setTimeout(() => response.end(answer), Number(/after=([\d.]+)/.exec(query)?.[1] ?? 0) * 1000);
  })
    .on("upgrade", ({ headers }, socket: Duplex) => {
      socket.write(
        `HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${headers.upgrade!}\r\n${accepted(headers["sec-websocket-key"])}\r\n`,
      );
      socket.on("error", () => undefined).pipe(socket);
    })
    .listen(Number(port), address);
}
