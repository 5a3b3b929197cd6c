import type { Samples } from "../tiers/app/samples";
import { digestOf } from "../plan/lint/chain";
import type { Plan, PlannedServer } from "../plan/plan";
import { bundle } from "../render/bundle";
import { cut } from "./pushTriggers";
import type { Change } from "./change";
import type { Deployed, Resource, Rollout, Versions } from "./deployed";
import { renderBundles, difference, patched } from "./files";
import { inTheirTurn } from "./releases";
import { inTheirOrder, type Order } from "./zoneMoves";
import { noted } from "./secretVersions";
import { storeName } from "../tiers/store/stores";
import { filesBetween } from "./transitions";
import { reachedBy } from "../plan/servers";

/** What a run notes of itself before it touches anything. */
export interface RolloutRecord extends Pick<Rollout, "by" | "note" | "secrets"> {
  number: number;
  /** What runs before it may have left. */
  left: Rollout["brings"];
  /** What it brings to those that stand, in its order. */
  steps: Step[];
  /** Ids of those that nothing was pushed to before. */
  made: string[];
  versions?: Versions;
  /** Digests of those that it brings, and of those that may be there before it; absent where nobody knows these. */
  certificates?: { brought: string[]; before?: string[] };
}

interface Step {
  id: string;
  /** Words of what is for the time until others have been changed, which differ from those of last time; see core/diff/transitions.ts. */
  between?: string;
  /** Words that the state has when it has arrived, where it carries what the state has already; see core/diff/pushTriggers.ts. */
  after?: string;
  /** It is only begun when everything before it of the same chain has arrived, and of all chains with a lower number. */
  chain: [number: number, name: string];
  text: string;
  /** Whether that is no more than what differs from what the server has; see {@link compactRolloutRecord}. */
  partly?: true;
}

/** What the state knows to have arrived: by server id, the text of a configuration, the words of {@link Step}, and of core/diff/pushTriggers.ts. */
type Arrived = Record<"bundles" | "betweens" | "after", Readonly<Record<string, string | undefined>>>;

/**
 * @param begun what the cluster's component has noted; absent where it was last pushed to by a release that noted nothing
 * @param end the number that was noted at the end of a run
 * @param cut by Command's name what Pulumi says was begun, which counts where nothing was noted
 */
export function rolloutOf(
  begun: RolloutRecord | undefined,
  end: number | undefined,
  cut: ReadonlyMap<string, Resource>,
  arrived: Arrived,
): Rollout {
  if (begun) {
    const { number, by, note, versions, certificates, secrets } = begun;
    const ended = number === end;
    const brings = bringsOf(begun, arrived);
    const served = certificates && servedAfter(certificates, ended);
    return {
      ...{ number, ended, brings, ...noted(versions, ended) },
      ...{ ...(by && { by }), ...(note !== undefined && { note }), ...(served && { certificates: served }) },
      ...(secrets && { secrets }),
    };
  }
  const brings: Record<string, string[]> = {};
  for (const [name, { inputs }] of cut) {
    const [, id] = /^(.+)-(?:config|between)$/.exec(name) ?? [];
    if (id !== undefined && typeof inputs?.["stdin"] === "string") (brings[id] ??= []).push(inputs["stdin"]);
  }
  return { number: 0, ended: cut.size === 0, brings };
}

function servedAfter(
  { brought, before }: NonNullable<RolloutRecord["certificates"]>,
  ended: boolean,
): string[] | undefined {
  return ended ? brought : before && [...new Set([...brought, ...before])];
}

/** The same for the state, which keeps it until the next run: what the servers' own pushes carry is there already. */
export function compactRolloutRecord(begun: RolloutRecord, { bundles }: Pick<Deployed, "bundles">): RolloutRecord {
  const steps = begun.steps.map((step) => ({
    ...step,
    text: difference(bundles[step.id] ?? "", step.text),
    partly: true as const,
  }));
  return { ...begun, steps };
}

/** The same with other texts of bundles. */
export function mapTexts(begun: RolloutRecord, other: (text: string) => string): RolloutRecord {
  const left = Object.entries(begun.left).map(([id, texts]) => [id, texts.map(other)]);
  return {
    ...begun,
    left: Object.fromEntries(left) as RolloutRecord["left"],
    steps: begun.steps.map((step) => ({ ...step, text: other(step.text) })),
  };
}

function bringsOf(
  { number, left, made, ...begun }: RolloutRecord,
  { bundles, betweens, after }: Arrived,
): Rollout["brings"] {
  const steps = begun.steps.map((step) =>
    step.partly ? { ...step, text: patched(bundles[step.id] ?? "", step.text) } : step,
  );
  const arrived = (step: Step): boolean => {
    if (step.between !== undefined) return betweens[step.id] === step.between;
    return step.after === undefined ? bundles[step.id] === step.text : after[step.id] === step.after;
  };
  const mayHaveBegun = ({ chain: [number, name] }: Step, index: number): boolean =>
    steps.slice(0, index).every((each) => {
      const [before, chain] = each.chain;
      return arrived(each) || (before >= number && chain !== name);
    });
  const reached = new Set(steps.filter(arrived).map(({ id }) => id));
  const brings = Object.fromEntries(
    Object.entries(left).filter(([id]) => !reached.has(id) && !(after[id] ?? "").split("; ").includes(cut(number - 1))),
  );
  for (const { id, text } of steps.filter((step, index) => mayHaveBegun(step, index) && !arrived(step)))
    brings[id] = [...new Set([...(brings[id] ?? []), text])];
  for (const id of made) if (bundles[id] === undefined) brings[id] = [];
  return brings;
}

/**
 * Whether no two roles are changed side by side in a run: while any server is to be stopped, applications move to another port,
 * or the internal network gets another length.
 */
export function isAlone({
  resized,
  replaced,
  otherLength,
  pause,
}: Pick<Change, "resized" | "replaced" | "otherLength" | "pause">): boolean {
  return resized.length + replaced.length + otherLength.length > 0 || pause?.due === true;
}

/** Whether the load balancer stands that it is reached by, and its datacenter is no newcomer. */
function isReached(node: PlannedServer, { kept, served }: Pick<Change, "kept" | "served">): boolean {
  const known = node.jump === undefined || served.includes(`witness-${node.datacenter}`);
  return known && kept.some(({ planned }) => planned.id === `lb-${reachedBy(node)}`);
}

/** One that has no vote comes before databases that are well, which may refuse to restart without it. Otherwise it needs them first. */
export function isWitnessFirst(
  { witness, databases }: Plan,
  change: Pick<Change, "kept" | "held" | "served" | keyof Order>,
): boolean {
  const isWell = ({ id }: PlannedServer): boolean => change.held.includes(id) && !change.unwell.includes(id);
  if (!witness || isWell(witness) || change.returning.includes(witness.id)) return false;
  return isReached(witness, change) && databases.every(isWell);
}

/** Those that stand, as does the load balancer that they are reached by; then the others, the new ones last. */
export function standingFirst<Node extends PlannedServer>(
  nodes: readonly Node[],
  change: Pick<Change, "kept" | "served" | keyof Order>,
): [reached: Node[], others: Node[]] {
  const stands = (id: string): boolean => change.kept.some(({ planned }) => planned.id === id);
  const ordered = inTheirOrder(nodes, change);
  const reached = ordered.filter((node) => stands(node.id) && isReached(node, change));
  const others = ordered.filter((node) => !reached.includes(node));
  return [reached, [...others.filter(({ id }) => stands(id)), ...others.filter(({ id }) => !stands(id))]];
}

/** Of stores: no server restarts while one is missing, so who is made anew comes before the others, who know its address. */
export function lostFirst<Node extends PlannedServer>(
  nodes: readonly Node[],
  change: Pick<Change, "kept" | "held" | "served" | keyof Order>,
): [reached: Node[], others: Node[]] {
  const all = standingFirst(nodes, change).flat();
  // In the first build of a store its founder comes first, whichever load balancers stand.
  const isNew = (node: Node): boolean =>
    !change.kept.some(({ planned }) => storeName(planned) === storeName(node) && planned.role === "store");
  const reached = all.filter((node) => !isNew(node) && isReached(node, change));
  const stays = ({ id }: Node): boolean => change.held.includes(id);
  return [
    [...reached.filter((node) => !stays(node)), ...reached.filter(stays)],
    all.filter((node) => !reached.includes(node)),
  ];
}

/** In the order of components/rolloutOrder.ts. */
export function createRolloutRecord(
  plan: Plan,
  change: Change,
  { rollout, bundles }: Pick<Deployed, "rollout" | "bundles">,
  samples: Samples,
): RolloutRecord {
  const left = rollout.ended ? [] : Object.entries(rollout.brings).filter(([id]) => bundles[id] !== undefined);
  const before = Object.keys(bundles).length === 0 ? [] : rollout.certificates;
  const steps: Step[] = [];
  const made: string[] = [];
  for (const { planned: node } of change.kept) {
    const move = change.moves[node.id];
    if (move?.due !== true || !change.held.includes(node.id)) continue;
    const text = bundle(filesBetween(plan, node, move, samples));
    steps.push({ id: node.id, between: move.words, chain: [0, "between"], text });
  }
  const texts = renderBundles(plan, samples);
  const standing = new Set(change.kept.map(({ planned }) => planned.id));
  // A database is reached by its datacenter's load balancer, and waits for one that comes.
  const databases = inTheirOrder(plan.databases, change);
  const waits = databases.filter(({ datacenter }) => !standing.has(`lb-${datacenter}`));
  const roles: readonly (readonly PlannedServer[])[] = [
    inTheirOrder(plan.loadBalancers, change),
    [...databases.filter((each) => !waits.includes(each)), ...waits],
    [...lostFirst(plan.stores, change).flat(), ...(plan.witness ? [plan.witness] : [])],
    inTheirTurn(plan.appServers, change),
  ];
  roles.forEach((nodes, index) => {
    const number = isAlone(change) ? index + 1 : 1;
    for (const { id, role } of nodes) {
      const text = texts[id]!;
      if (bundles[id] === undefined) made.push(id);
      else if (bundles[id] !== text) steps.push({ id, chain: [number, role], text });
      else if (change.moves[id]?.open === true)
        steps.push({ id, after: change.after[id]!, chain: [number, role], text });
    }
  });
  return {
    number: rollout.number + 1,
    left: Object.fromEntries(left),
    steps,
    made,
    ...noted(change.versions, false),
    certificates: {
      brought: plan.certificates.map(({ certificate }) => digestOf(certificate)),
      ...(before && { before }),
    },
  };
}
