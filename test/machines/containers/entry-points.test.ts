import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { type ArchiveOptions, buildImageArchive } from "../../support/container-images/buildImages.ts";
import type { RawStack } from "../../support/specs.ts";
import { AppUnderTest, DEFAULT_HEALTH_CHECK } from "../harness/appUnderTest.ts";
import { assertDone } from "../harness/databases.ts";
import { findImage } from "../harness/image.ts";
import type { ShellResult } from "../harness/shell.ts";
import { Site } from "../harness/site.ts";

const BUSYBOX = join(findImage("debian-13"), "bin/busybox");

/** Installs a shell script, which must not contain single quotes. */
const addScript = (path: string, text: string): string =>
  `RUN printf '%s\\n' '#!/bin/sh' '${text.split(/\n\s*/).join("' '")}' >${path} && chmod +x ${path}`;

const BASE = `FROM scratch
COPY busybox /bin/busybox
RUN ["/bin/busybox", "--install", "-s", "/bin"]
RUN mkdir /www && echo up >/www/index.html
WORKDIR /www
EXPOSE 3000`;

/** Logs each signal, and takes a moment to stop. */
const PATIENT_SERVER = addScript(
  "/bin/patient",
  `for name in TERM QUIT; do trap "echo $1 got $name; stopping=yes" $name; done
  [ $1 = worker ] || httpd -p 3000
  echo $1 is ready >/proc/1/fd/1
  until [ "$stopping" ]; do sleep 0.1; done
  sleep 1; echo $1 finished`,
);

let site: Site;
let app: AppUnderTest;

before(async () => {
  site = Site.open();
  app = await AppUnderTest.boot(site, "container");
  app.stack = DEFAULT_HEALTH_CHECK;
  app.hasPeers = false;
});
after(() => site.close());

async function deploy(lines: string, keys: RawStack = {}, options: ArchiveOptions = {}): Promise<ShellResult> {
  return app.deploy({ ...keys, release: await buildImageArchive(`${BASE}\n${lines}`, BUSYBOX, options) }, {});
}

const execInImage = (script: string): Promise<string> =>
  app.machine.output(`/opt/ha-cluster/exec-over-ssh.sh $$ sh -c '${script}' </dev/null`);

/** Stops a service that runs `patient`, and returns what that has logged about signals. */
async function stopPatientServer(unit: string): Promise<string[]> {
  const run = await app.machine.output(`systemctl show --value -p InvocationID ${unit}`);
  const readLog = () => app.machine.output(`journalctl -q -o cat _SYSTEMD_INVOCATION_ID=${run}`);
  await until("the start", readLog, (log) => log.includes("is ready"));
  await assertStopsCleanly(unit);
  return (await until("the stop", readLog, (log) => log.includes("finished"))).match(/got \w+/g) ?? [];
}

async function assertStopsCleanly(unit: string): Promise<void> {
  assert.equal(await app.machine.output(`systemctl stop ${unit}; systemctl show --value -p Result ${unit}`), "success");
}

test("the entry point is process 1, sees only the image's processes, and gets the image's stop signal", async () => {
  const init = addScript("/init", `[ $$ = 1 ] && ps >processes.txt && exec "$@"`);
  const lines = `${PATIENT_SERVER}\n${init}\nSTOPSIGNAL SIGQUIT\nENTRYPOINT ["/init"]\nCMD ["patient", "server"]`;
  assertDone(await deploy(lines, { workers: { queue: "patient worker; true" } }));
  assert.doesNotMatch(await app.request("/processes.txt"), /systemd|python/);
  // The lab's machines have a second, complete /proc. Without one, the kernel refuses to mount a new one.
  const listCovers = (pid: string) => `awk '$5 ~ "^/proc/" { print $5 }' /proc/${pid}/mountinfo | sort -u`;
  const covers = `${listCovers("1")} >/tmp/covers; ${listCovers(await app.readMainPid())} | comm -13 /tmp/covers -`;
  assert.equal(await app.machine.output(covers), "");
  assert.deepEqual(await stopPatientServer("app"), ["got QUIT"]);
  assert.deepEqual(await stopPatientServer("app-worker-queue"), ["got TERM"]);
});

test("behind tini, the application gets one", async () => {
  assertDone(
    await deploy(`${PATIENT_SERVER}\nCOPY tini /tini\nCMD ["/tini", "--", "patient", "server"]`, {}, { hasTini: true }),
  );
  assert.deepEqual(await stopPatientServer("app"), ["got TERM"]);
});

test("shells that pass no signal on do not keep the application from stopping gracefully", async () => {
  assertDone(await deploy(`${PATIENT_SERVER}\nCMD sh -c "patient server; true"; true`));
  assert.deepEqual(await stopPatientServer("app"), ["got TERM"]);
});

test("a process 1 without a signal handler stops, and a PID file does not block its next start", async () => {
  const start = addScript(
    "/start",
    `mkdir -p tmp/pids; ! kill -0 $(cat tmp/pids/server.pid) || exit 1
    echo $$ >tmp/pids/server.pid; exec httpd -f -p 3000`,
  );
  assertDone(await deploy(`${start}\nCMD ["/start"]`));
  await assertStopsCleanly("app");
  await app.machine.output("systemctl start app");
  await until(
    "the application",
    () => app.request().catch(String),
    (page) => page === "up",
  );
});

test("a command's exit status and terminal reach it through the image's process 1", async () => {
  const exec = "/opt/ha-cluster/exec-over-ssh.sh $$";
  assert.equal((await app.machine.run(`${exec} sh -c 'sleep 999 & exit 7' </dev/null`)).code, 7);
  const { code, text } = await app.machine.run(`script -qec "${exec} sh -ic 'jobs; exit 3'" /dev/null`);
  assert.equal(code, 3, text);
  assert.doesNotMatch(text, /job control|process group/);
});

test("a changed variable or secret gives a fresh file system, with the same volumes and writable folders", async () => {
  const start = addScript("/start", `sed -i "s/@URL@/$URL/; s/@TOKEN@/$TOKEN/" config.txt; exec httpd -f -p 3000`);
  const lines = `${start}\nRUN mkdir data log && touch data/default && echo @URL@ @TOKEN@ >config.txt\nVOLUME /www/data\nCMD ["/start"]`;
  const deployWith = (URL: string, TOKEN: string, more = "") =>
    deploy(lines + more, {
      environment: { URL },
      secrets: { TOKEN },
      writable: ["www/log"],
      workers: { queue: "while :; do echo $URL >worked; sleep 0.2; done" },
    });
  assertDone(await deployWith("first", "old-token"));
  await execInImage("grep /www/data /proc/mounts && rm data/default && echo upload | tee data/file log/file stray");
  assertDone(await deployWith("second", "old-token"));
  assert.equal(await app.request("/config.txt"), "second old-token");
  assertDone(await deployWith("second", "new-token"));
  assert.equal(await app.request("/config.txt"), "second new-token");
  assert.equal(await execInImage("cat data/* log/file; test ! -e stray"), "upload\nupload");
  assert.equal(await app.machine.output("cat /srv/app/kept/*/www/stray"), "upload");
  await until(
    "the worker",
    () => app.request("/worked"),
    (page) => page === "second",
  );

  await execInImage("echo stays >stray");
  assertDone(await app.machine.run("/opt/ha-cluster/switch-release.sh --restart all", "", undefined, 300));
  assert.equal(await app.request("/stray"), "stays");

  const release = await app.machine.output("basename $(readlink /srv/app/current)");
  assertDone(await deployWith("second", "new-token", "\nLABEL release=2"));
  assertDone(await deployWith("third", "new-token", "\nLABEL release=2"));
  assertDone(await app.machine.run(`/opt/ha-cluster/switch-release.sh ${release}`, "", undefined, 300));
  assert.equal(await app.request("/config.txt"), "third new-token");
  assert.equal(await app.request("/data/file"), "upload");
});

test("with USER root, an entry point that changes owners and runs itself again as another user ends", async () => {
  const start = addScript(
    "/bin/start",
    `if [ "$(id -u)" = 0 ]; then chown -R 70 /www; exec start-stop-daemon -S -n none -c 70:70 -x "$0" -- "$@"; fi
    exec "$@"`,
  );
  assertDone(await deploy(`${start}\nUSER root\nENTRYPOINT ["start"]\nCMD ["httpd", "-f", "-p", "3000"]`));
});

test("requests skip an exposed port of another protocol", async () => {
  assertDone(await deploy(`EXPOSE 2222\nCMD nc -ll -p 2222 -e echo SSH-2.0 & echo ready to serve; httpd -f -p 3000`));
  assert.equal(await app.request(), "up");
});

const FPM_CONFIG = "[global]\\nerror_log=/dev/stderr\\n[www]\\nlisten=2900\\npm=static\\npm.max_children=2\\n";

const UNREACHABLE: Record<string, [lines: string, cause: RegExp, options?: ArchiveOptions]> = {
  "listens only on [::1]": ["CMD httpd -f -p [::1]:3000", /\[::1\]:3000/],
  "has another protocol on its lowest port": [
    "EXPOSE 2900\nCMD nc -ll -p 2900 -e echo hello & httpd -f -p 3000",
    /2900.*:3000.*PORT/,
  ],
  "speaks only FastCGI": [
    `COPY programs /\nRUN printf '${FPM_CONFIG}' >/fpm.conf\nEXPOSE 2900\nCMD ["php-fpm8.4", "-nFy", "/fpm.conf"]`,
    /FastCGI/,
    { programs: ["/usr/sbin/php-fpm8.4"] },
  ],
};
for (const [name, [lines, cause, options]] of Object.entries(UNREACHABLE))
  test(`an image that ${name} fails with that cause, and without the previous release's log`, async () => {
    const { code, text } = await deploy(lines, {}, options);
    assert.equal(code, 1);
    assert.match(text, cause);
    assert.doesNotMatch(text, /ready to serve/);
  });
