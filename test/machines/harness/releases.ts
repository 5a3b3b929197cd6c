import { readFileSync } from "node:fs";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import type { Release } from "../../../core/tiers/app/release.ts";
import { type App, appFiles, pushApp } from "./apps.ts";
import { assertDone } from "./databases.ts";
import type { Machine } from "./machine.ts";
import type { ShellResult } from "./shell.ts";

/** The source of a WSGI application that returns `word` for every path. `/slow` ends 2 s after /run/draining appears. */
export const wsgiAppReturning = (word: string): string => `import os, time
def application(environ, start):
    if environ["PATH_INFO"] == "/slow":
        while not os.path.exists("/run/draining"):
            time.sleep(0.1)
        time.sleep(2)
    start("200 OK", [])
    return [b"${word}"]
`;

/** Uploads and unpacks a release, like components/release.ts. */
export async function uploadRelease(
  machine: Machine,
  { path, archive: given, buildArchive }: Release,
  claimedKib?: number,
): Promise<ShellResult & { packedKib: number }> {
  const archive = given ?? (await buildArchive!(await machine.output("dpkg --print-architecture")));
  const kib = claimedKib ?? archive.kib;
  const name = path.replace("releases/", "");
  const listLayers = async (): Promise<string[]> =>
    (await machine.output(`/opt/ha-cluster/release-room.sh ${name} ${kib} ${kib} upload`)).match(/\w{64}/g) ?? [];
  const packed = await (archive.packedWithout?.(await listLayers()) ?? archive.packed());
  await machine.run("cd && base64 -d >.ha-cluster-release", readFileSync(packed.path).toString("base64"));
  const args = `${name} ${archive.kind} ${packed.sha256} ${kib} .ha-cluster-release`;
  return { ...(await machine.run(`cd && /opt/ha-cluster/bring-release.sh ${args}`)), packedKib: packed.kib };
}

export const pushRelease = (machine: Machine, node: App, { path }: Release, port = node.port): Promise<ShellResult> =>
  pushApp(machine, node, bundleFiles(appFiles({ ...node, port, release: path })));

export const requestApp = (machine: Machine, { internal, port }: App, path = "/healthz"): Promise<string> =>
  machine.output(`/opt/ha-cluster/ask.sh http ${internal} ${port} ${path} 10`);
export const readCurrentRelease = (machine: Machine): Promise<string> => machine.output("readlink /srv/app/current");

export async function deployRelease(machine: Machine, node: App, release: Release): Promise<ShellResult> {
  assertDone(await uploadRelease(machine, release));
  return pushRelease(machine, node, release);
}
