import * as pulumi from "@pulumi/pulumi";
import type { Release } from "../core/tiers/app/release";
import type { Machine } from "./machines/machine";
import { asRoot, ATTEMPTS, copy, INPUTS, limited, remote } from "./remote";

export interface Delivery {
  release: Release;
  /** The server has it already: nothing is brought, whatever becomes of the way to it. */
  supplied: boolean;
}

/** In the login user's home. */
const COPIED = ".ha-cluster-release";

interface Steps {
  /** Refuses, before anything is copied, what would fill a disk. */
  room: pulumi.Input<string>;
  source: pulumi.Input<pulumi.asset.FileAsset>;
  unpack: pulumi.Input<string>;
}

/** Of who has it: Pulumi never looks at what stands here instead. */
const AS_IT_WAS: Steps = { room: "true", source: new pulumi.asset.FileAsset(__filename), unpack: "true" };

/**
 * Has a release lie beside the one that runs; the configuration names it, and has it run. The state has its hash alone.
 *
 * @returns nothing where it is not on this machine: a new server takes it from the others of its group
 */
export function bring(
  id: string,
  { release, supplied }: Delivery,
  machine: Machine,
  opts: pulumi.CustomResourceOptions,
): pulumi.Resource | undefined {
  const steps = supplied ? AS_IT_WAS : stepsOf(release, asRoot(machine.door));
  if (!steps) return undefined;
  const kept = (inputs: string[]): pulumi.CustomResourceOptions => (supplied ? { ignoreChanges: inputs } : {});
  const run = (name: string, script: pulumi.Input<string>, after: pulumi.CustomResourceOptions): pulumi.Resource =>
    remote(name, { script, attempts: ATTEMPTS.booting }, machine, { ...opts, ...after, ...kept(INPUTS.command) });
  const room = run(`${id}-release-room`, steps.room, {});
  const options = { ...opts, dependsOn: [room], ...kept(INPUTS.copy) };
  const copied = copy(`${id}-release-copy`, { source: steps.source, to: COPIED }, machine, options);
  return run(`${id}-release`, steps.unpack, { dependsOn: [copied] });
}

function stepsOf({ path, archive }: Release, root: string): Steps | undefined {
  if (!archive) return undefined;
  const { kind, kib } = archive;
  const name = path.replace(/^releases\//, "");
  const packed = pulumi.output(archive.packed());
  const script = (file: string, words: pulumi.Output<string>): pulumi.Output<string> =>
    pulumi.interpolate`${root}${limited(`/opt/ha-cluster/${file}`)} ${name} ${words} ${COPIED}`;
  return {
    room: script("release-room.sh", pulumi.interpolate`${packed.kib} ${kib}`),
    source: packed.apply((made) => new pulumi.asset.FileAsset(made.path)),
    unpack: script("bring-release.sh", pulumi.interpolate`${kind} ${packed.sha256} ${kib}`),
  };
}
