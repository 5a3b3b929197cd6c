import { createHash, randomBytes } from "node:crypto";
import { request } from "node:http";

/**
 * Usage: uploader.ts URL MEGABYTES INTERVAL_MS
 * Uploads at a steady rate until standard input closes and at least MEGABYTES are sent. Prints "BYTES SHA256" of the
 * uploaded body, and the server's response on a second line.
 */
const CHUNK_BYTES = 64 * 1024;

const [url, megabytes, intervalMs] = process.argv.slice(2);
const minBytes = Number(megabytes) * 1024 * 1024;
const hash = createHash("sha256");
let sent = 0;
let stopping = false;
process.stdin.resume().on("end", () => (stopping = true));

const post = request(url!, { method: "POST" }, (response) => {
  let answer = "";
  response.setEncoding("utf8").on("data", (text: string) => (answer += text));
  response.on("end", () => {
    console.log(`${sent} ${hash.digest("hex")}\n${answer}`);
    process.exit(0);
  });
});
post.on("error", (error) => {
  console.log(`${sent} sent\n${String(error)}`);
  process.exit(1);
});

function sendNextChunk(): void {
  if (stopping && sent >= minBytes) {
    post.end();
    return;
  }
  const chunk = randomBytes(CHUNK_BYTES);
  hash.update(chunk);
  sent += CHUNK_BYTES;
  post.write(chunk, () => setTimeout(sendNextChunk, Number(intervalMs)));
}
sendNextChunk();
