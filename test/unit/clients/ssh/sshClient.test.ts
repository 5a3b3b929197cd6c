import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, statSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { join } from "node:path";
import { after, before, test } from "node:test";
import ssh2, { type ParsedKey } from "ssh2";
import { SshClient, FIRST_COMMAND } from "../../../../clients/ssh/sshClient.ts";
import type { SshAccess } from "../../../../clients/pulumi/sshAccess.ts";
import { temporaryFolder } from "../../../support/folder.ts";
import { withSshAgent } from "../../../../clients/ssh/withSshAgent.ts";

// OpenSSH's client and agent against one SSH server on loopback, which is both the jump host and the target.
const newKey = () => ssh2.utils.generateKeyPairSync("ecdsa", { bits: 256 });
const [hostKey, clientKey] = [newKey(), newKey()];
const folder = temporaryFolder();
/** The commands that the server received, each with the content of the client's temporary files at that time. */
let sessions: { user: string; command: string; files: string }[] = [];
/** The user of each connection. */
let logins: string[] = [];
let port: number;

const server = new ssh2.Server({ hostKeys: [hostKey.private] }, (client) => {
  let user = "";
  client.on("error", () => undefined);
  client.on("authentication", (context) => {
    user = context.username;
    if (context.method === "none") logins.push(user);
    const expected = (ssh2.utils.parseKey(clientKey.public) as ParsedKey).getPublicSSH();
    if (context.method === "publickey" && context.key.data.equals(expected) && user !== "broken") context.accept();
    else context.reject(["publickey"]);
  });
  client.on("tcpip", (accept) => {
    const channel = accept();
    channel.pipe(connect(port, "127.0.0.1").on("error", () => undefined)).pipe(channel);
  });
  client.on("session", (acceptSession) =>
    acceptSession().on("exec", (accept, _, { command }) => {
      sessions.push({ user, command, files: readTemporaryFiles() });
      const channel = accept();
      channel.exit(command === "true" ? 0 : 7);
      channel.end();
    }),
  );
});

function readTemporaryFiles(): string {
  return readdirSync(folder.path, { recursive: true, encoding: "utf8" })
    .map((name) => join(folder.path, name))
    .flatMap((path) => (statSync(path).isFile() ? readFileSync(path, "utf8") : []))
    .join("\n");
}

function createSshAccess(pinnedKey = hostKey.public): SshAccess {
  return {
    ssh: {
      "lb-1": `ssh broken@127.0.0.1:${port}`,
      "lb-2": `ssh jump@127.0.0.1:${port}`,
      direct: `ssh -p ${port} debian@127.0.0.1`,
      internal: `ssh -J broken@127.0.0.1:${port} -p ${port} debian@127.0.0.1`,
    },
    jumpHosts: ["lb-1", "lb-2"],
    sshPrivateKey: clientKey.private,
    sshKnownHosts: [`[127.0.0.1]:${port} ${pinnedKey}`],
  };
}

function ssh(name: string, pinnedKey?: string): Promise<number | string> {
  sessions = [];
  return withSshAgent(
    createSshAccess(pinnedKey),
    async (client) => (await client.connect(name)) ?? client.runOnTerminal(name, ["ls", "-l"]),
  );
}

before(async () => {
  process.env.TMPDIR = folder.path;
  await once(server.listen(0, "127.0.0.1"), "listening");
  ({ port } = server.address() as AddressInfo);
});
after(() => {
  server.close();
  folder.remove();
});

test("runs the command and returns its exit code, without writing the private key to disk", async () => {
  assert.equal(await ssh("direct"), 7);
  assert.deepEqual(
    sessions.map(({ user, command }) => [user, command]),
    [
      ["debian", "true"],
      ["debian", "ls -l"],
    ],
  );
  assert.match(sessions[1]!.files, /StrictHostKeyChecking yes/);
  assert.doesNotMatch(sessions[1]!.files, /PRIVATE KEY/);
  assert.deepEqual(readdirSync(folder.path), []);
});

test("uses another jump host if the usual one fails, and runs the command once", async () => {
  assert.equal(await ssh("internal"), 7);
  assert.deepEqual(
    sessions.map(({ command }) => command),
    ["true", "ls -l"],
  );
});

test("later commands keep the jump host that worked, and one that is known to be down is not tried first", async (t) => {
  const client = new SshClient(createSshAccess());
  t.after(() => client.close());
  assert.equal((await client.run("internal", "ls")).code, 255);
  assert.equal((await client.exec("lb-1", "ls")).code, 255);
  logins = [];
  assert.equal((await client.run("internal", "ls", FIRST_COMMAND)).code, 7);
  assert.deepEqual(logins, ["jump", "debian"]);
  assert.ok(client.sshArguments("internal").includes(`jump@127.0.0.1:${port}`));
});

test("a jump host works in a temporary directory whose path has a space", async (t) => {
  process.env.TMPDIR = join(folder.path, "a b");
  t.after(() => (process.env.TMPDIR = folder.path));
  mkdirSync(process.env.TMPDIR);
  assert.equal(await ssh("internal"), 7);
});

test("refuses a server whose host key is not the pinned one", async () => {
  assert.match(String(await ssh("direct", newKey().public)), /Host key verification failed/);
  assert.deepEqual(sessions, []);
});

test("SSH sessions and multiplexed connections work in a temporary directory as long as that of macOS", async (t) => {
  const macOsExample = "/var/folders/zz/zyxvpxvq6csfxvn_n0000000000000/T";
  process.env.TMPDIR = join(folder.path, "T").padEnd(macOsExample.length, "T");
  t.after(() => (process.env.TMPDIR = folder.path));
  mkdirSync(process.env.TMPDIR);
  assert.equal(await ssh("direct"), 7);
  const fleet = new SshClient(createSshAccess());
  const { code, stderr } = await fleet.run("direct", "ls").finally(() => fleet.close());
  assert.equal(code, 7, stderr);
});

test("a stale SSH_AUTH_SOCK, or an agent that never answers, does not affect logins", async (t) => {
  const agents = temporaryFolder();
  const silentAgent = createServer((socket) => socket.resume()).listen(join(agents.path, "silent"));
  t.after(() => {
    silentAgent.close();
    agents.remove();
    delete process.env.SSH_AUTH_SOCK;
  });
  for (const name of ["deleted", "silent"]) {
    process.env.SSH_AUTH_SOCK = join(agents.path, name);
    assert.equal(await ssh("internal"), 7, name);
    const fleet = new SshClient(createSshAccess());
    const { code, stderr } = await fleet.run("direct", "ls", { seconds: 20 }).finally(() => fleet.close());
    assert.equal(code, 7, `${name}: ${stderr}`);
  }
});
