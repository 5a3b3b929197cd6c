import type { Role } from "../plan/servers";
import { cut } from "./pushTriggers";
import { inTurn } from "./capacity";
import { noticed } from "./clientImpact";
import type { Change } from "./change";
import type { Deployed } from "./deployed";
import { changedFiles } from "./files";
import { describeHealthTransition } from "./healthTransition";
import type { PlannedServer } from "../plan/plan";
import { KEEP_FILE, RELEASE_FILE } from "../tiers/app/release";
import { RUNTIMES } from "../tiers/app/runtimes";
import { ENGINES } from "../tiers/database/engines";
import { restartsForSample } from "../tiers/app/samples";
import { ownFiles } from "../render/stores";
import { storeOf, withoutMajority } from "../tiers/store/stores";
import { tlsIn } from "../tiers/database/tls";

const APP_RESTARTS = [
  "/etc/systemd/system/app.service",
  "/etc/ha-cluster/app.env",
  "/etc/ha-cluster/environment",
  "/etc/systemd/system/app.service.d/environment.conf",
  ...Object.values(RUNTIMES).flatMap(({ capacity, files }) => files(capacity).map(({ path }) => path)),
];

/** What the restart that a changed file asks for means to those who are connected. */
const RESTARTS: Partial<Record<Role, { path: (path: string) => boolean; words: string }>> = {
  database: {
    path: (path) => Object.values(ENGINES).some(({ restartsFor }) => restartsFor(path)),
    words:
      "the database restarts, only while the others are synced: whoever is connected to the one that writes connects anew",
  },
  witness: {
    path: (path) => path.endsWith(".service"),
    words: "the witness restarts, only while both databases serve",
  },
  "app-server": {
    path: (path) => APP_RESTARTS.includes(path),
    words: "the application restarts",
  },
};

/** What comes before, and what its disk had. */
const ANEW: Record<Role, string> = {
  "load-balancer": "it hands over and drains before",
  database: "only while the others are synced, and copies all data from one of them",
  witness: "only while both databases serve",
  store: "only while the others serve, after it has handed over",
  "app-server": "its requests are answered before, and it runs the release that its group runs",
};

/** Before these a load balancer hands over, as balancer_apply in core/scripts/balancer/role-load-balancer.sh does. */
const HANDOVER =
  /^\/etc\/(haproxy|keepalived|systemd\/system\/keepalived\.service\.d|sysctl\.d)\/|^\/etc\/ha-cluster\/(addresses|packages)$/;

const HANDED_OVER = "if it is active it hands the VIPs over first, and drains";

/**
 * In an operator's words, what a change does to the servers, by datacenter, and what customers notice of it. One line each;
 * empty for a cluster on which nothing changes.
 *
 * @param bundles what each server's configuration push will carry
 */
export function summarizeDiff(change: Change, deployed: Deployed, bundles: Record<string, string>): string[] {
  const replaced = new Set(change.replaced.map(({ planned }) => planned.id));
  const pushed = change.kept.flatMap(({ planned }) => {
    if (replaced.has(planned.id)) return [];
    const files = changedFiles(deployed.bundles[planned.id] ?? "", bundles[planned.id] ?? "");
    return files.length === 0 ? [] : [{ planned, files }];
  });
  const lines: [datacenter: string, line: string][] = [
    ...change.created.map((node): [string, string] => [node.datacenter, `${node.id}: made`]),
    ...change.unfinished.map(({ planned, standing }): [string, string] => {
      if (standing.adopted)
        return [
          planned.datacenter,
          `${planned.id}: the state knows none of its files, and all are pushed; what runs on others restarts`,
        ];
      const why = change.remade.find((each) => each.planned.id === planned.id)?.why.join(", ");
      return [
        planned.datacenter,
        `${planned.id}: ${why === undefined ? "finished" : `made anew, ${why}`}; it has served nobody yet`,
      ];
    }),
    ...change.waiting.map(({ planned, why }): [string, string] => [
      planned.datacenter,
      `${planned.id}: stays as it is for now (${why.join(", ")}): first ${firstOf(change).join(", ")}, then \`pulumi up\` again`,
    ]),
    ...change.resized.map(({ planned, standing }): [string, string] => [
      planned.datacenter,
      `${planned.id}: STOPPED and started again, ${standing.flavor} → ${planned.flavor ?? ""}; one server at a time`,
    ]),
    ...change.replaced.map(({ planned, why }): [string, string] => [
      planned.datacenter,
      `${planned.id}: DELETED and made anew, ${why.join(", ")}; ${ANEW[planned.role]}; one server at a time`,
    ]),
    ...pushed.map(({ planned, files }): [string, string] => [
      planned.datacenter,
      `${planned.id}: ${how(planned, files)}${meanwhile(change, planned)}`,
    ]),
    ...change.kept.flatMap(({ planned: { id, datacenter }, standing: { lostPorts } }): [string, string][] =>
      lostPorts.length === 0 || replaced.has(id)
        ? []
        : [
            [
              datacenter,
              `${id}: its ${lostPorts.join(" and ")} port is made anew; \`npm run verify -- --repair\` attaches it, until then the server is cut off there`,
            ],
          ],
    ),
    ...again(change, deployed, [...replaced, ...[...change.resized, ...pushed].map(({ planned }) => planned.id)]),
    ...[...change.kept, ...change.unfinished].flatMap(({ planned: { id, datacenter } }) =>
      [change.logins[id], change.hostKeys[id]].flatMap((told): [string, string][] =>
        told?.due === true ? [[datacenter, `${id}: ${told.words}; nothing stops`]] : [],
      ),
    ),
    ...change.kept
      .filter(({ planned: { id } }) => !replaced.has(id))
      .flatMap(({ planned }): [string, string][] => {
        const told = otherPassword(change, planned, bundles[planned.id]);
        return told === undefined ? [] : [[planned.datacenter, `${planned.id}: ${told}`]];
      }),
    ...change.leaving.map(({ id, role }): [string, string] => [
      id.replace(/^[^-]+-|-\d+$/g, ""),
      `${id}: DELETED at the end${role === "database" || role === "store" ? ", with its copy of the data" : ""}${change.away.includes(id) ? "; it is told nothing, as it is lost" : ""}`,
    ]),
  ];
  const others = [
    ...everybodyAgain(deployed),
    ...otherImages(change),
    ...needless(change),
    ...way(change),
    ...inTurn(change.kept, deployed),
    ...describeHealthTransition(change.healthTransition),
    ...accepted(change),
    ...forgotten(change),
    ...noticed(deployed, bundles),
  ];
  if (lines.length === 0) return others;
  const sorted = lines.sort(([a, x], [b, y]) => compare(a, b) || compare(x, y));
  const width = Math.max(...sorted.map(([datacenter]) => datacenter.length));
  const restarted = pushed.filter(({ planned, files }) => restartOf(planned, files) !== undefined);
  const forPassword = change.kept.filter(
    ({ planned }) => change.password?.due === true && restartsForPassword(planned, bundles[planned.id]),
  );
  const stopped = [...restarted, ...forPassword, ...change.resized, ...change.replaced].map(({ planned }) => planned);
  return [
    ...sorted.map(([datacenter, line], index) =>
      `${(datacenter === sorted[index - 1]?.[0] ? "" : datacenter).padEnd(width)}  ${line}`.trimEnd(),
    ),
    ...others,
    ...withoutMajority(stopped),
    `customers: ${notice(change, stopped.length > 0, deployed)}`,
  ];
}

/** Who has to serve again before anybody else is stopped. */
function firstOf({ unfinished, created }: Change): string[] {
  return [...unfinished.map(({ planned }) => planned), ...created].map(({ id }) => id);
}

/** Servers whose image the file says otherwise, and that nothing brings to it: by name only, as the cloud isn't asked. */
function otherImages({ kept, replaced, waiting }: Change): string[] {
  const stay = kept.filter(
    ({ planned, standing }) =>
      planned.image !== standing.image && ![...replaced, ...waiting].some((each) => each.planned.id === planned.id),
  );
  if (stay.length === 0) return [];
  const ids = stay.map(({ planned }) => planned.id);
  return [
    `image: ${ids.join(", ")} ${ids.length === 1 ? "runs" : "run"} on another image than the file says, and ${ids.length === 1 ? "stays" : "stay"} so until \`mayReplace\` names ${ids.length === 1 ? "it" : "them"}`,
  ];
}

/** What nobody wants to find out when the provider renews an image. */
function needless({ needless: ids }: Change): string[] {
  if (ids.length === 0) return [];
  return [
    `mayReplace: ${ids.join(", ")} ${ids.length === 1 ? "has" : "have"} what the file says; remove the line, or the next image of that name is brought there unasked`,
  ];
}

function otherPassword({ password, versions }: Change, node: PlannedServer, files?: string): string | undefined {
  if (
    (node.role === "database" || node.role === "witness") &&
    password?.due === true &&
    restartsForPassword(node, files)
  )
    return `gets other certificates together with the password; at the end ${RESTARTS[node.role]!.words}`;
  if (node.role === "app-server" && password?.due === true)
    return `is told another password of the databases; the application ${restartsForPassword(node) ? "restarts" : "reads it from its file"}`;
  if (node.role === "store" && password?.due === true && storeOf(node.store).passwords)
    return `gets other passwords together with the databases; ${restartsForPassword(node) ? `${storeOf(node.store).title} restarts twice, only while the others serve` : "nothing stops"}`;
  if (node.role === "load-balancer" && versions.vrrpPassword.length > 1)
    return `gets another VRRP password; ${HANDED_OVER}`;
  return undefined;
}

function restartsForPassword(node: PlannedServer, files = ""): boolean {
  if (node.role === "database" || node.role === "witness") return tlsIn(files) !== "none";
  if (node.role === "store") return storeOf(node.store).restartsForPasswords === true;
  return node.role === "app-server" && (!node.readsPasswordFile || node.uses.some((name) => storeOf(name).passwords));
}

/** Why nobody is locked out by that. */
function accepted({ password }: Change): string[] {
  if (password?.due !== true) return [];
  const versions = password.versions.join(" and ");
  return [
    `databases: accept the passwords of versions ${versions} until every application has that of ${password.versions.at(-1)!}, then that one alone`,
  ];
}

function forgotten({ forgetting, hiding }: Change): string[] {
  const due = (all: Change["forgetting"]): string | undefined =>
    Object.values(all)
      .find((each) => each.due)
      ?.versions.join(" or ");
  const [key, hostKey] = [due(forgetting), due(hiding)];
  return [
    ...(key === undefined ? [] : [`ssh: when all servers let the new key in, none lets in key ${key} any more`]),
    ...(hostKey === undefined
      ? []
      : [`ssh: when all servers show the new host key, none has host key ${hostKey} any more`]),
  ];
}

/** What a load balancer does until those behind it have been told. */
function meanwhile({ moves }: Change, { id, role }: PlannedServer): string {
  const move = moves[id];
  return role === "load-balancer" && move?.due === true ? `; in two steps, meanwhile ${move.words}` : "";
}

/** Whose files are as they were, and who has others for the time between since a run that counted nothing yet. */
function again({ kept, after }: Change, deployed: Deployed, others: readonly string[]): [string, string][] {
  if (!deployed.rollout.ended) return [];
  return kept
    .filter(({ planned: { id } }) => !others.includes(id) && after[id] !== deployed.after[id])
    .map(({ planned: { id, datacenter, role } }) => [
      datacenter,
      `${id}: its files are pushed again, after what was cut (${after[id]!}); ${role === "load-balancer" ? HANDED_OVER : "what runs otherwise restarts"}`,
    ]);
}

/** Anybody may have other files than the state says. */
function everybodyAgain({ bundles, rollout: { number, ended } }: Deployed): string[] {
  if (ended || Object.keys(bundles).length === 0) return [];
  return [
    `${cut(number)}: everybody is pushed to once more, one after the other, also with scripts and files that are as they were: who has them already goes on, who has others is changed`,
  ];
}

/** In which order servers move between zones, and what has to be asked first. */
function way({ route: { steps, unasked } }: Change): string[] {
  if (steps.length < 2 && unasked.length === 0) return [];
  const moves = steps.map(
    ({ planned, beside }) =>
      `${planned.id} to ${planned.availabilityZone}${beside.length > 0 ? ` beside ${beside.join(", ")}` : ""}`,
  );
  const asked = [...new Set(unasked.map(({ planned }) => planned.availabilityZone))];
  return [
    `zones: ${moves.join(", then ")}`,
    ...(asked.length === 0
      ? []
      : [
          `zones: whether ${asked.join(", ")} has room is asked by \`pulumi up\` itself, before anything is touched: it makes a server there, with no port, and deletes it again; where there is none it looks for another order, or refuses`,
        ]),
  ];
}

function how(planned: PlannedServer, files: string[]): string {
  // A drop-in's name alone says nothing.
  const names = files.map((path) => /([^/]+\.d\/)?[^/]+$/.exec(path)![0]);
  const shown = names.length > 4 ? `${names.slice(0, 3).join(", ")} and ${names.length - 3} more` : names.join(", ");
  const hands = planned.role === "load-balancer" && files.some((path) => HANDOVER.test(path));
  const released = planned.role === "app-server" && planned.release !== undefined && files.includes(RELEASE_FILE);
  const effect =
    restartOf(planned, files) ??
    (hands ? HANDED_OVER : released ? "its requests are answered before it runs that release" : "nothing stops");
  return `${shown} changed; ${effect}${files.includes(KEEP_FILE) ? "; releases beyond that number are deleted" : ""}`;
}

function restartOf(node: PlannedServer, files: string[]): string | undefined {
  if (node.role === "store" && ownFiles(node).some(({ path }) => files.includes(path)))
    return `${storeOf(node.store).title} restarts, only while the others serve: its clients connect anew`;
  if (node.role === "app-server" && restartsForSample(node, files)) return RESTARTS[node.role]!.words;
  const restart = RESTARTS[node.role];
  return restart && files.some((path) => restart.path(path)) ? restart.words : undefined;
}

function notice({ first, leaving }: Change, stops: boolean, { rollout }: Deployed): string {
  if (first) return "nobody is served yet";
  if (stops) return "one server after the other is away for a moment, the others serve";
  if (!rollout.ended) return "nothing, unless a server is found with other files";
  return leaving.length > 0 ? "nothing; those that stay serve" : "nothing";
}

function compare(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
