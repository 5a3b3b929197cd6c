import assert from "node:assert/strict";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { readReleases } from "../../../clients/releases/readReleases.ts";
import { planAppGroupSettings } from "../../../core/hosts/plan/existing.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderAppServerSecretFiles } from "../../../core/tiers/app/render/server.ts";
import { renderSharedFolderFiles } from "../../../core/tiers/app/render/sharedFolders.ts";
import { mountAptArchive } from "../../cloud/examples/packageMirror.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { dualStack, type RawStack, specOf } from "../../support/specs.ts";
import { allowSampleApp, type App, APP_GROUP, appFiles, bootApp } from "./apps.ts";
import { assertDone } from "./databases.ts";
import type { Machine } from "./machine.ts";
import { uploadRelease } from "./releases.ts";
import type { ShellResult } from "./shell.ts";
import type { Site } from "./site.ts";

const NOTHING_DEPLOYED = { servers: [], releases: {}, uploadedReleases: {} };

export const DEFAULT_HEALTH_CHECK = { services: { web: { https: 443, certificate: "www" } } };

/** One application server, which is deployed from the stack file keys of its group. */
export class AppUnderTest {
  /** Other top-level keys of the stack file, such as {@link DEFAULT_HEALTH_CHECK}. */
  stack: RawStack = {};
  /** Whether its group has other servers, none of which is running. */
  hasPeers = true;
  /** The size of the last archive that was uploaded. */
  uploadedKib = 0;
  readonly machine: Machine;
  private readonly runtime: string;
  private readonly server: App;

  private constructor(machine: Machine, runtime: string, server: App) {
    this.machine = machine;
    this.runtime = runtime;
    this.server = server;
  }

  static async boot(site: Site, runtime: string, aptArchive?: string, index = 0): Promise<AppUnderTest> {
    const server = APP_GROUP[index]!;
    const machine = await bootApp(site, `app${index + 1}`, { ...server, runtime });
    if (aptArchive !== undefined) await mountAptArchive(machine, aptArchive);
    await allowSampleApp(machine);
    return new AppUnderTest(machine, runtime, server);
  }

  /** Deploys a release with these file contents, by path, on top of a copy of the folder `base`. */
  async deploy(keys: RawStack, files: Record<string, string>, base?: string): Promise<ShellResult> {
    const folder = temporaryFolder();
    try {
      if (base) cpSync(base, join(folder.path, "shop"), { recursive: true, verbatimSymlinks: true });
      for (const [name, text] of Object.entries(files)) {
        const path = join(folder.path, "shop", name);
        mkdirSync(dirname(path), { recursive: true });
        writeFileSync(path, text);
      }
      const spec = specOf(
        dualStack({ ...this.stack, appServers: { app: { runtime: this.runtime, release: "shop", ...keys } } }),
      );
      const { releases, problems } = await readReleases(spec, { appServers: [] }, folder.path, NOTHING_DEPLOYED);
      assert.deepEqual(problems, []);
      const node = { ...this.server, ...planAppGroupSettings(spec, spec.appServers[0]!), migrates: "migrate" in keys };
      const release = releases["app"]!;
      const secrets = renderAppServerSecretFiles(
        { password: "a password of the tests" },
        keys["secrets"] as Record<string, string> | undefined,
      );
      const upload = await uploadRelease(this.machine, release);
      assertDone(upload);
      this.uploadedKib = upload.packedKib;
      assertDone(await this.machine.push("app-server", "secrets", bundleFiles(secrets)));
      return await this.machine.push(
        "app-server",
        "files",
        bundleFiles([
          ...appFiles({ ...node, release: release.path, ...(!this.hasPeers && { neighbours: [] }) }, spec.services),
          // See installFakeNfs.ts.
          ...renderSharedFolderFiles(node, { storage: { vip: "198.51.100.201" } }),
        ]),
      );
    } finally {
      folder.remove();
    }
  }

  request(path = "/", curlOptions = ""): Promise<string> {
    const url = `http://${this.server.internal}:${this.server.port}${path}`;
    return this.machine.output(`curl -sS --path-as-is --max-time 30 ${curlOptions} '${url}'`);
  }

  readMainPid(): Promise<string> {
    return this.machine.output("systemctl show --value -p MainPID app");
  }
}
