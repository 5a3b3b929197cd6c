import type { Problem } from "../../config/problems";
import { listNames, pathText } from "../../config/schema/messages";
import { certificatePath } from "../../plan/haproxy";
import type { Plan } from "../../plan/plan";
import type { Transition } from "../../plan/transition";
import { renderVips } from "../../render/network";
import { bundle } from "../../render/bundle";
import { environmentFiles } from "../../render/app/environment";
import { workerFiles } from "../../render/app/workers";
import { type Adverts, advertsIn, advertsOf, meanwhile } from "../adverts";
import type { Change } from "../change";
import { placeText, readersOf } from "../database";
import type { Deployed } from "../deployed";
import { changedFiles, fileIn } from "../files";
import { changesAddresses } from "../transitions";
import { textsOf } from "../pushedBundles";
import { keyOfMove } from "./addresses";

/** A cut run has left load balancers so far apart that no third way of speaking is heard by all of them. */
export function unheard(plan: Plan, deployed: Deployed, { kept }: Change): Problem[] {
  const found = kept
    .filter(({ planned }) => planned.role === "load-balancer")
    .flatMap(({ standing }) => textsOf(standing, deployed).map(advertsIn));
  if (plan.loadBalancers.every(({ syncGroup }) => meanwhile(found, advertsOf(syncGroup)))) return [];
  return [
    {
      path: "vrrp.routerIds",
      cause:
        "(or `vrrp.transport`) are all other ones than the load balancers have, and those differ among each other since a run that was cut: some would not hear the others, and two would have the VIPs",
      mend: "first `pulumi up` with the ids and the transport of that run, or with those from before it; then change them",
    },
  ];
}

/** On hosts that somebody else built nothing is done for the time between. */
export function unheardHosts(plan: Plan, deployed: Deployed): Problem[] {
  const said = (adverts: Adverts): string[] =>
    Object.entries(adverts).map(([name, { routerId, addresses, transport, near }]) =>
      [name, routerId, transport, near, ...addresses].join(" "),
    );
  const deaf = plan.loadBalancers.some(({ id, syncGroup }) => {
    const wanted = said(advertsOf(syncGroup));
    return textsOf({ id }, deployed)
      .map((text) => said(advertsIn(text)))
      .some((now) => now.length > 0 && !now.some((each) => wanted.includes(each)));
  });
  if (!deaf) return [];
  return [
    {
      path: "vrrp.routerIds",
      cause:
        "are all other ones at once, or the others' VIPs or transport are: half-way through, load balancers would not hear each other, and two would have the VIPs",
      mend: "change at most two of them in one `pulumi up`, the last in the next; none in the first one after an update of ha-cluster",
    },
  ];
}

/**
 * What load balancers do for the time between, they do with what the cloud and their disks have already: a VIP that comes may
 * not be allowed on their ports yet, but where those are told of new addresses first; nor may a certificate be there.
 */
export function transitions(
  plan: Plan,
  { bundles, rollout }: Deployed,
  { kept, unfinished, moves }: Change,
): Problem[] {
  const due = kept.filter(({ planned: { id, role } }) => role === "load-balancer" && moves[id]?.due === true);
  const cut = unfinished.map(({ planned }) => planned.id).filter((id) => !rollout.ended && rollout.brings[id]);
  if (due.length > 0 && cut.length > 0)
    return [
      {
        path: keyOf(plan, moves[due[0]!.planned.id]!.transition!),
        cause: `can't be changed while ${listNames(cut)} may run already, but was never finished: nobody would tell ${cut.length === 1 ? "it" : "them"} in time`,
        mend: "first `pulumi up` with the file of before, which finishes it; then change this",
      },
    ];
  const news = [
    ...new Set(
      due.flatMap(({ planned: { id } }) => newcomers(plan, id, bundles[id] ?? "", changesAddresses(moves[id]))),
    ),
  ].sort();
  if (news.length === 0) return [];
  return [
    {
      path: keyOf(plan, moves[due[0]!.planned.id]!.transition!),
      cause: `can't be changed in the run in which ${listNames(news)} ${news.length === 1 ? "comes" : "come"}: load balancers would need what is not there yet`,
      mend: "in two runs: first the one, then the other",
    },
  ];
}

/** Those who write would be spread over all nodes, of which only one may be written to. */
export function readersInPlaceOfWriter(plan: Plan, { moves }: Change): Problem[] {
  const readers = readersOf(plan);
  const writers = Object.values(moves).flatMap(({ transition }) => transition?.endpoints ?? []);
  if (!readers || !writers.map(placeText).includes(placeText(readers))) return [];
  return [
    {
      path: "database.readPort",
      cause: `${readers.port} is where applications write until they have been told of \`database.port\``,
      mend: "in two runs: first `database.port`, then this",
    },
  ];
}

/** What an application is told for the time between comes before its secrets and its release, which new variables and workers may need. */
export function ownSettings({ bundles }: Deployed, { kept, moves }: Change): Problem[] {
  return kept.flatMap(({ planned }) => {
    if (planned.role !== "app-server" || moves[planned.id]?.due !== true) return [];
    const now = bundle([...environmentFiles(planned), ...workerFiles(planned)]);
    const changed = changedFiles(bundles[planned.id] ?? "", now).filter((path) => OWN.test(path));
    if (changed.length === 0) return [];
    return [
      {
        path: pathText(["appServers", planned.group]),
        cause: `has other variables or workers in the run of "${moves[planned.id]!.words}", in which applications are told that before their secrets and releases come`,
        mend: "in two runs: first the one, then the other",
      },
    ];
  });
}

/** The customer's variables, and what runs beside the application. */
const OWN = /\/(environment(\.conf)?|app-worker-[^/]+\.service)$/;

/**
 * What a load balancer is to have and has not, each in a word; the cloud lets it have any internal VIP.
 *
 * @param allowed whether it lets it have the others already
 */
function newcomers(plan: Plan, id: string, bundle: string, allowed: boolean): string[] {
  const node = plan.loadBalancers.find((each) => each.id === id)!;
  const vips = new Set(fileIn(bundle, "/etc/ha-cluster/vips").split("\n"));
  const addresses = fileIn(bundle, "/etc/ha-cluster/addresses");
  const haproxy = fileIn(bundle, "/etc/haproxy/haproxy.cfg");
  const { ipv6 } = node.external;
  const used = node.haproxy.frontends.flatMap(({ binds }) =>
    binds.flatMap(({ certificate, otherCertificates = [] }) => [certificate, ...otherCertificates]),
  );
  return [
    ...renderVips(node)
      .split("\n")
      .filter((line) => line !== "" && !vips.has(line))
      .map((line) => line.replace(/^\S+ (\S+)\/\d+$/, "$1"))
      .filter((address) => address !== plan.internal.vip && !allowed),
    ...(ipv6 !== undefined && !/^\S+ \S*:\S*\/\d+ /m.test(addresses) && !allowed ? ["external.ipv6"] : []),
    ...plan.certificates
      .filter(({ name }) => used.includes(certificatePath(name)))
      .filter(({ name }) => !haproxy.includes(` crt ${certificatePath(name)} `))
      // Or it is a line of a crt-list file.
      .filter(({ name }) => !bundle.includes(`\n${certificatePath(name)}\n`))
      .map(({ name }) => pathText(["certificates", name])),
  ];
}

function keyOf(plan: Plan, { endpoints, readers, gateways, formerly, adverts }: Transition): string {
  if (gateways.length > 0) return "internal.vip";
  if (endpoints.length > 0) return "database.port";
  if (readers) return "database.readPort";
  const [former] = Object.values(formerly).flat();
  if (former) return keyOfMove(former, plan);
  const others = plan.loadBalancers[0]!.syncGroup.instances.some(
    ({ name, transport }) => (adverts[name]?.transport ?? transport) !== transport,
  );
  return others ? "vrrp.transport" : "vrrp.routerIds";
}
