import { createSocket } from "node:dgram";
import { readFileSync } from "node:fs";
import http from "node:http";
import http2 from "node:http2";
import net from "node:net";

/*
 * Backend servers for backend-options.test.ts, one protocol per port. Usage: protocolServers.ts PEM_FILE ADDRESS…
 * A name server on 127.0.0.1 resolves every name to the address that was last sent to /dns/ADDRESS.
 *
 * The HTTP servers read the whole request before they respond, as a unary gRPC method does. If a response ends first,
 * HAProxy resets the HTTP/2 stream, and curl discards the response.
 */

const [pemFile, ...addresses] = process.argv.slice(2);
const pem = readFileSync(pemFile!);
let resolvedAddress = addresses[0]!;

function describeRequest(request: http.IncomingMessage, response: http.ServerResponse): void {
  const { url, headers, socket } = request;
  if (url!.startsWith("/dns/")) resolvedAddress = url!.slice("/dns/".length);
  response.writeHead(200, { "Content-Type": "application/json", "X-Powered-By": "test" });
  const description = JSON.stringify({ server: socket.localAddress, clientPort: socket.remotePort, headers });
  request.resume().on("end", () => response.end(description));
}

function respondWithTrailer(request: http2.Http2ServerRequest, response: http2.Http2ServerResponse): void {
  response.addTrailers({ "grpc-status": "0" });
  request.resume().on("end", () => response.end("message\n"));
}

function createTcpServer(respond: (received: Buffer) => string): net.Server {
  return net.createServer((socket) => {
    socket.on("error", () => undefined).once("data", (data: Buffer) => socket.end(respond(data)));
  });
}

const nameServer = createSocket("udp4", (query, { port, address }) => {
  const question = query.subarray(12, query.indexOf(0, 12) + 5);
  const isTypeA = question.at(-3) === 1;
  // RFC 1035 section 4.1
  const header = [...query.subarray(0, 2), 0x81, 0x80, 0, 1, 0, Number(isTypeA), 0, 0, 0, 0];
  const answer = [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4, ...resolvedAddress.split(".").map(Number)];
  nameServer.send(Buffer.from([...header, ...question, ...(isTypeA ? answer : [])]), port, address);
}).bind(53, "127.0.0.1");

for (const address of addresses) {
  http.createServer({ maxHeaderSize: 100_000 }, describeRequest).listen(8080, address);
  http2.createServer(respondWithTrailer).listen(8082, address);
  http2.createSecureServer({ key: pem, cert: pem, allowHTTP1: true }, respondWithTrailer).listen(8443, address);
  createTcpServer((data) => data.toString("hex")).listen(7000, address);
  createTcpServer((data) => (String(data) === 'PING "$1"\r\n' ? `PONG ${address}` : "ERROR")).listen(7001, address);
}
