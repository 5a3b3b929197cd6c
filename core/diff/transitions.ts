import type { OwnAddress, Plan, PlannedAppServer, PlannedLoadBalancer, PlannedServer } from "../plan/plan";
import { inTransition, type Transition } from "../plan/transition";
import { type Bind, isWebSocketBackend } from "../plan/haproxy";
import { requestsIn, toAnswerFewer, toAnswerMore } from "./capacity";
import { share } from "../tiers/app/capacity";
import { databaseOf } from "../tiers/database/cluster";
import { advertOf, type Adverts, advertsIn, advertsOf, meanwhile } from "./adverts";
import { endpointsIn, placeText, readersIn, readersOf } from "./database";
import type { Deployed } from "./deployed";
import { fileIn } from "./files";
import { isOpen, textsOf } from "./pushedBundles";
import type { Pair } from "./matched";
import type { Samples } from "../tiers/app/samples";
import type { ConfigFile } from "../base/file";
import { appServerFiles, filesOf } from "../render/files";

/**
 * A server's transitional configuration. It is needed when two sides must agree on a setting but are updated one server
 * at a time: application ports and capacity, database endpoints, the gateway, VRRP settings and load balancer
 * addresses.
 *
 * First the load balancers support both the old and the new value. Then the servers behind them are updated, with
 * applications also answering on their old port. Finally every server gets its planned configuration.
 */
export interface Move {
  /** Application servers only: old ports that the load balancers may still use. */
  former: number[];
  /** Load balancers only. */
  transition?: Transition;
  /** The Command's label. It differs from the previous label only if the transition is due. */
  words: string;
  due: boolean;
  /** Whether the server has yet to receive its final configuration after this transition. */
  open: boolean;
}

/**
 * A wait for the connections opened before the load balancers were updated. They may still use an old port or exceed
 * the new capacity.
 */
export interface Pause {
  words: string;
  due: boolean;
}

/** The settings that may currently be in effect, collected from all servers. */
interface Found {
  /** The ports to which the load balancers connect, by application address. */
  asked: ReadonlyMap<string, ReadonlySet<number>>;
  /** Database endpoints in use that differ from the planned one. */
  endpoints: Bind[];
  readers: Bind[] | undefined;
  gateways: string[];
  /** A working port of each application that may not listen on the planned port yet, by address. */
  ports: Record<string, number>;
  /**
   * The connection limit per load balancer for each application that may not have its planned capacity yet, by address.
   */
  shares: Record<string, number>;
  adverts: Adverts[];
  /** The old addresses that each load balancer may still have, by ID. Empty if no load balancer has any. */
  formerly: Record<string, OwnAddress[]>;
}

/** Computes the transition of each kept server, by server ID. */
export function movesOf(plan: Plan, kept: readonly Pair[], deployed: Deployed): Record<string, Move> {
  const found = foundOf(plan, kept, deployed);
  return Object.fromEntries(
    kept.flatMap(({ planned, standing: current }): [string, Move][] => {
      const { between } = current;
      const { why, ...own } = moveOf(planned, textsOf(current, deployed), plan, found);
      if (why.length > 0) {
        const label = why.join(", ");
        // Change the label so that Pulumi reruns the Command. The server may have been reconfigured since.
        return [[planned.id, { ...own, words: between === label ? `${label}, again` : label, due: true, open: true }]];
      }
      if (between === undefined) return [];
      return [[planned.id, { ...own, words: between, due: false, open: isOpen(current, deployed) }]];
    }),
  );
}

function foundOf(plan: Plan, kept: readonly Pair[], deployed: Deployed): Found {
  const [balancers, backendBundles] = [true, false].map((isBalancer) =>
    kept
      .filter(({ planned }) => (planned.role === "load-balancer") === isBalancer)
      .flatMap(({ standing: current }) => textsOf(current, deployed)),
  ) as [string[], string[]];
  const asked = portsAsked(balancers);
  return {
    asked,
    endpoints: endpointsIn(backendBundles, plan),
    readers: readersIn(backendBundles, plan),
    gateways: gatewaysIn(backendBundles, plan),
    ports: Object.fromEntries(
      kept.flatMap(({ planned, standing: current }): [string, number][] => {
        if (planned.role !== "app-server") return [];
        const answered = portsAnswered(textsOf(current, deployed));
        const [port] = answered;
        return port === undefined || answered.includes(planned.port) ? [] : [[planned.internal, port]];
      }),
    ),
    shares: Object.fromEntries(
      kept.flatMap(({ planned, standing: current }): [string, number][] => {
        if (planned.role !== "app-server") return [];
        const texts = textsOf(current, deployed);
        const backends = plan.loadBalancers[0]!.haproxy.backends.filter(
          ({ name, servers }) =>
            !isWebSocketBackend(name) && servers.some(({ address }) => address === planned.internal),
        );
        return toAnswerMore(planned, texts).map(() => [
          planned.internal,
          share(Math.min(...requestsIn(planned, texts)), backends.length),
        ]);
      }),
    ),
    adverts: balancers.map(advertsIn),
    formerly: formerAddresses(kept, deployed),
  };
}

/** The old external addresses of each load balancer, in the address families that it keeps. */
function formerAddresses(kept: readonly Pair[], deployed: Deployed): Found["formerly"] {
  const found = kept.flatMap(({ planned, standing: current }): [string, OwnAddress[]][] => {
    if (planned.role !== "load-balancer") return [];
    const { ipv4, ipv6 } = planned.external;
    const own = textsOf(current, deployed)
      .flatMap((text) => [...fileIn(text, "/etc/ha-cluster/addresses").matchAll(/^(\S+) (\S+)\/(\d+) \S+$/gm)])
      .filter(([, device]) => device === planned.externalInterface)
      .map(([, , address, length]) => ({ address: address!, prefixLength: Number(length) }))
      .filter(({ address }) => ![ipv4, ipv6].includes(address) && (ipv6 !== undefined || !address.includes(":")));
    return [[planned.id, [...new Map(own.map((each) => [each.address, each])).values()]]];
  });
  return found.some(([, own]) => own.length > 0) ? Object.fromEntries(found) : {};
}

/** @returns an empty `why` if the planned configuration can be applied directly */
function moveOf(
  node: PlannedServer,
  texts: readonly string[],
  plan: Plan,
  { asked, endpoints, readers, gateways, ports, shares, adverts: currentAdverts, formerly }: Found,
): Pick<Move, "former" | "transition"> & { why: string[] } {
  const planned = readersOf(plan);
  if (node.role === "load-balancer") {
    const adverts = advertsMeanwhile(node, currentAdverts);
    const why = [
      ...endpoints.map(({ address, port }) => `the database also at ${address}:${port}`),
      ...(readers
        ? [
            `readers at ${[...(planned ? [planned] : []), ...readers].map(placeText).join(" and ") || placeText(databaseOf(plan))}`,
          ]
        : []),
      ...gateways.map((each) => `${each} also a gateway`),
      ...(Object.keys(adverts).length > 0 ? [`${Object.keys(adverts).join(" and ")} as before`] : []),
      ...ownAddresses(node.id, formerly),
    ];
    const transition = { endpoints, ...(readers && { readers }), gateways, adverts, ports, shares, formerly };
    return { former: [], transition, why };
  }
  const gateway = gatewaysIn(texts, plan).map((each) => `gateway ${each} to ${plan.internal.vip}`);
  if (node.role !== "app-server") return { former: [], why: gateway };
  const former = formerPorts(node, asked);
  const why = [
    ...gateway,
    ...(former.length > 0 ? [`port ${former.join(" and ")} to ${node.port}`] : []),
    ...endpointsIn(texts, plan).map(
      ({ address, port }) => `database ${address}:${port} to ${databaseOf(plan).address}:${databaseOf(plan).port}`,
    ),
    ...(readersIn(texts, plan) ? [planned ? `readers at ${placeText(planned)}` : "no port for readers"] : []),
    ...toAnswerMore(node, texts),
  ];
  return { former, why };
}

/**
 * Also labels a load balancer that has only its new address, as after an interrupted run, because its peers still
 * change theirs.
 */
function ownAddresses(id: string, formerly: Found["formerly"]): string[] {
  const own = formerly[id];
  if (own === undefined) return [];
  return [own.length > 0 ? `${own.map(({ address }) => address).join(" and ")} as well` : "neighbours that move"];
}

/** Whether the transition changes the addresses of this load balancer or of a peer. */
export function changesAddresses(move: Move | undefined): boolean {
  return move?.due === true && Object.keys(move.transition?.formerly ?? {}).length > 0;
}

export function pauseOf(moves: Record<string, Move>, kept: readonly Pair[], deployed: Deployed): Pause | undefined {
  const { pause: last } = deployed;
  const why = kept.flatMap(({ planned, standing: current }) => {
    if (planned.role !== "app-server") return [];
    const move = moves[planned.id];
    return [...(move?.open === true ? [move.words] : []), ...toAnswerFewer(planned, textsOf(current, deployed))];
  });
  if (why.length === 0) return last === undefined ? undefined : { words: last, due: false };
  const label = [...new Set(why)].join(", ");
  return { words: last === label ? `${label}, again` : label, due: true };
}

/**
 * The VRRP settings that differ from the plan during the transition. Empty if no safe transition exists, which
 * checks/transitions.ts refuses.
 */
function advertsMeanwhile({ syncGroup }: PlannedLoadBalancer, found: readonly Adverts[]): Transition["adverts"] {
  const wanted = advertsOf(syncGroup);
  const transitional = meanwhile(found, wanted) ?? wanted;
  return Object.fromEntries(
    Object.entries(transitional).flatMap(([name, advert]) =>
      JSON.stringify(advert) === JSON.stringify(wanted[name]) ? [] : [[name, advertOf(advert)]],
    ),
  );
}

/** The backend ports in the pushed haproxy.cfg files, by server address. */
function portsAsked(bundles: readonly string[]): Map<string, Set<number>> {
  const asked = new Map<string, Set<number>>();
  for (const text of bundles) {
    for (const [, address, port] of text.matchAll(/^ +server \S+ ([0-9.]+):(\d+)/gm)) {
      asked.set(address!, (asked.get(address!) ?? new Set<number>()).add(Number(port)));
    }
  }
  return asked;
}

/** The ports on which an application answers with every one of these bundles. */
function portsAnswered(bundles: readonly string[]): number[] {
  const [first = [], ...others] = bundles.map((text) => {
    const [, listens] = /^LISTEN_PORT=(\d+)$/m.exec(fileIn(text, "/etc/ha-cluster/app.env")) ?? [];
    const redirects = fileIn(text, "/etc/nftables.conf").matchAll(/tcp dport (\d+) redirect to :(\d+)/g);
    return [listens, ...[...redirects].flatMap(([, from, to]) => (to === listens ? [from] : []))].map(Number);
  });
  return first.filter((port) => others.every((each) => each.includes(port)));
}

function formerPorts({ internal, port }: PlannedAppServer, asked: Found["asked"]): number[] {
  return [...(asked.get(internal) ?? [])].filter((each) => each !== port).sort((a, b) => a - b);
}

/** The distinct gateways of the servers behind the load balancers, except for the planned gateway. */
function gatewaysIn(bundles: readonly string[], { internal }: Plan): string[] {
  const found = bundles.flatMap((text) => [
    ...fileIn(text, "/etc/ha-cluster/addresses").matchAll(/^\S+ \S+\/\d+ ([0-9.]+)$/gm),
  ]);
  return [...new Set(found.map(([, gateway]) => gateway!))].filter((each) => each !== internal.vip);
}

/** Renders the files of a transitional push. */
export function filesBetween(plan: Plan, node: PlannedServer, move: Move, samples: Samples): ConfigFile[] {
  // The release is deployed later, by its own push.
  if (node.role === "app-server") return appServerFiles(plan, { ...node, release: undefined }, samples, move.former);
  const between = node.role === "load-balancer" ? inTransition(plan, node, move.transition!) : { plan, node };
  return filesOf(between.plan, between.node, samples);
}
