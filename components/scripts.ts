import { hash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import * as pulumi from "@pulumi/pulumi";
import { createPrivateFolder } from "../clients/process/privateFolder.ts";
import { type Plan, type PlannedServer, serverSoftwareOf } from "../core/plan/plan.ts";
import type { Role } from "../core/plan/servers.ts";
import { SERVER_SCRIPTS_DIR } from "../core/base/file.ts";
import { compactBundle, extractSharedFileContents } from "../core/push/render/bundle.ts";
import {
  type ScriptsWithRoles,
  selectScriptsForRole,
  renderScriptInstaller,
  createScriptManifest,
  computeScriptsVersion,
} from "../core/push/render/scripts.ts";

/** The directory in which a server records its configuration deployments; see core/push/server/common.sh. */
const PUSH_STATE_DIRECTORY = "/var/lib/ha-cluster";

/** The scripts that are installed on all servers with the same role and the same runtime, database engine or store. */
export class NodeScripts {
  readonly version: string;
  /** The shared text files that are installed together with the scripts, by name. */
  private readonly texts: Readonly<Record<string, string>>;
  private readonly text: string;
  /** The paths of the installer files written so far, keyed by the shell comment at the end of each file. */
  private readonly paths = new Map<string, string>();
  private static folder: string | undefined;

  /** Returns a function that looks up a server's scripts. Servers with the same role and software share an instance. */
  static of(all: ScriptsWithRoles, plan: Plan): (node: PlannedServer) => NodeScripts {
    const cache: Record<string, NodeScripts> = {};
    return (node) => {
      const tier = serverSoftwareOf(plan, node);
      return (cache[[node.role, tier].join()] ??= new NodeScripts(all, node.role, tier));
    };
  }

  private constructor(all: ScriptsWithRoles, role: Role, tier: string | undefined) {
    const scripts = selectScriptsForRole(all, role, tier);
    this.version = computeScriptsVersion(scripts);
    this.texts = extractSharedFileContents(createScriptManifest({ ...all, scripts }, SERVER_SCRIPTS_DIR).texts);
    this.text = renderScriptInstaller(scripts, SERVER_SCRIPTS_DIR, PUSH_STATE_DIRECTORY);
  }

  /**
   * Shortens a server's concatenated configuration files: contents that are already installed with the scripts are
   * replaced by their names.
   */
  abridgeBundle(bundle: string): string {
    return compactBundle(bundle, this.texts);
  }

  /**
   * Returns a self-extracting file with all scripts, which exists until the program exits.
   *
   * @param comment a shell comment with the SSH user and the latest reason to reinstall the scripts. Pulumi copies the
   * file again only if its content changes.
   */
  file(comment: string): pulumi.asset.FileAsset {
    return new pulumi.asset.FileAsset(this.paths.get(comment) ?? this.write(comment));
  }

  private write(comment: string): string {
    NodeScripts.folder ??= createPrivateFolder("scripts");
    const text = `${this.text}#${comment}\n`;
    const path = join(NodeScripts.folder, hash("sha256", text));
    writeFileSync(path, text);
    this.paths.set(comment, path);
    return path;
  }
}
