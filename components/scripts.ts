import { createHash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import * as pulumi from "@pulumi/pulumi";
import { ownFolder } from "../clients/privateFolder";
import { type Plan, type PlannedServer, tierOf } from "../core/plan/plan";
import type { Role } from "../core/plan/servers";
import { SCRIPTS } from "../core/base/file";
import { abridged, besideScripts } from "../core/render/bundle";
import { type AllScripts, scriptsOf, selfExtracting, shown, versionOf } from "../core/render/scripts";

/** Where a machine keeps what it knows of pushes; see core/scripts/push/common.sh. */
const STATE = "/var/lib/ha-cluster";

/** The scripts of core/scripts/ and core/tiers/, as the machines of one role and tier get them. */
export class NodeScripts {
  readonly version: string;
  /** What stands beside them on a machine, by name. */
  private readonly texts: Readonly<Record<string, string>>;
  private readonly text: string;
  /** Paths of what {@link file} has written, by its words. */
  private readonly paths = new Map<string, string>();
  private static folder: string | undefined;

  /** Those of each server of a plan; servers of a kind share them. */
  static of(all: AllScripts, plan: Plan): (node: PlannedServer) => NodeScripts {
    const made: Record<string, NodeScripts> = {};
    return (node) => {
      const tier = tierOf(plan, node);
      return (made[[node.role, tier].join()] ??= new NodeScripts(all, node.role, tier));
    };
  }

  private constructor(all: AllScripts, role: Role, tier: string | undefined) {
    const scripts = scriptsOf(all, role, tier);
    this.version = versionOf(scripts);
    this.texts = besideScripts(shown({ ...all, scripts }, SCRIPTS).texts);
    this.text = selfExtracting(scripts, SCRIPTS, STATE);
  }

  /** A bundle as it goes to a machine that has these scripts. */
  abridged(bundle: string): string {
    return abridged(bundle, this.texts);
  }

  /**
   * A file with all of them, for as long as the program runs.
   *
   * @param words for whom, and after what: Pulumi copies it anew when they are others, and for no other reason, as what was copied is still there
   */
  file(words: string): pulumi.asset.FileAsset {
    return new pulumi.asset.FileAsset(this.paths.get(words) ?? this.write(words));
  }

  private write(words: string): string {
    NodeScripts.folder ??= ownFolder("scripts");
    const text = `${this.text}#${words}\n`;
    const path = join(NodeScripts.folder, createHash("sha256").update(text).digest("hex"));
    writeFileSync(path, text);
    this.paths.set(words, path);
    return path;
  }
}
