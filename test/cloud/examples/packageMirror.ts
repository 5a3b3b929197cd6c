import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { basename } from "node:path";
import { buildLabClientCommand } from "../../../dev/harness/lab/lab.ts";
import { LAB_VENDOR_DATA } from "../../../dev/harness/lab/paths.ts";
import { until } from "../../../clients/process/poll.ts";
import { CLIENT, lab } from "../harness/support.ts";
import type { Machine } from "../../machines/harness/machine.ts";
import { DOWNLOADS } from "./downloads.ts";

const PORT = 8010;

/** Returns the URL at which lab servers reach a folder from downloads.ts, while the package mirror runs. */
export function getMirrorUrl(folder: string, host = CLIENT.ipv4): string {
  return `http://${host}:${PORT}/${basename(folder)}/`;
}

/**
 * Serves the cached downloads in the lab, and makes `aptArchive` the only apt source of servers that are created from
 * now on. Call this after `lab.sh up`, which resets the vendor data.
 *
 * @param host the mirror's name or address in the servers' apt sources
 * @param address the client namespace's address at which the servers reach it
 */
export async function startPackageMirror(
  aptArchive: string,
  host = CLIENT.ipv4,
  address = CLIENT.ipv4,
): Promise<{ close: () => void }> {
  const serve = ["python3", "-m", "http.server", "--bind", address, "--directory", DOWNLOADS, `${PORT}`];
  const server = spawn(...buildLabClientCommand("setpriv", "--pdeathsig", "TERM", ...serve), { stdio: "ignore" });
  server.unref();
  const url = getMirrorUrl(aptArchive, address);
  const request = () => lab.runInClientNamespace("curl", "-fsI", "--noproxy", "*", url);
  await until("the package mirror to answer", request, ({ code }) => code === 0, { seconds: 60 });
  const content = `deb [trusted=yes] ${getMirrorUrl(aptArchive, host)} ./\n`;
  const cloudConfig = { write_files: [{ path: "/etc/apt/sources.list", content }] };
  writeFileSync(LAB_VENDOR_DATA, JSON.stringify({ "cloud-init": `#cloud-config\n${JSON.stringify(cloudConfig)}` }));
  return {
    close: () => {
      writeFileSync(LAB_VENDOR_DATA, "{}");
      server.kill();
    },
  };
}

/** Makes `aptArchive` the only apt source of a test machine. */
export async function mountAptArchive(machine: Machine, aptArchive: string): Promise<void> {
  await machine.mount(aptArchive, "/archive");
  await machine.output("echo 'deb [trusted=yes] copy:/archive ./' >/etc/apt/sources.list");
}
