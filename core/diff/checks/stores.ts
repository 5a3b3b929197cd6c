import type { Problem } from "../../config/problems";
import { listNames } from "../../config/schema/messages";
import type { Plan } from "../../plan/plan";
import { storeName, storeOf, variableOf } from "../../tiers/store/stores";
import type { Change } from "../change";
import type { Deployed } from "../deployed";
import { textsOf } from "../pushedBundles";
import type { VendorSettings } from "../../tiers/store/vendor";
import { changedFiles } from "../files";
import { VERSIONS_FILE } from "../../base/file";
import { bundle } from "../../render/bundle";
import { ownFiles } from "../../render/stores";

/** Stores that leave as a whole: not unasked, and not under applications that use them, as load balancers forget them first. */
export function leavingStores(
  plan: Plan,
  deployed: Deployed,
  { leaving }: Change,
  mayDelete: readonly string[],
): Problem[] {
  const going = leaving.filter(({ role, pushed, adopted }) => role === "store" && (pushed || adopted)).map(storeName);
  return [...new Set(going)]
    .filter((name) => !plan.stores.some(({ store }) => store === name))
    .flatMap((name) => {
      const path = `stores.${name}`;
      const users = deployed.servers.filter((each) => textsOf(each, deployed).some((text) => isToldOf(name, text)));
      if (users.length > 0)
        return {
          path,
          cause: `is gone from the file, and applications still use it: ${listNames(users.map(({ id }) => id))}`,
          mend: `in two runs: first take it out of \`uses\`; then out of \`stores\`, with \`ha-cluster:mayDelete: [${name}]\``,
        };
      if (mayDelete.includes(name)) return [];
      return {
        path,
        cause: "is gone from the file, so its servers would be deleted with all its data",
        mend: `write it back; or, if it shall go, add \`ha-cluster:mayDelete: [${name}]\``,
      };
    });
}

/** At the internal VIP, where the database is too: the customer's own variable of that name may lead elsewhere. */
function isToldOf(name: string, bundle: string): boolean {
  const [, vip] = /^DATABASE_HOST=(.+)$/m.exec(bundle) ?? [];
  return vip !== undefined && bundle.includes(`\n${variableOf(name, "HOST")}="${vip}"\n`);
}

/** A server that is made anew knows the new password alone, and is the writer before applications have that. */
export function storePasswords({ password, replaced }: Change): Problem[] {
  const anew = replaced.filter(({ planned }) => planned.role === "store" && storeOf(planned.store).passwords);
  if (password?.due !== true || anew.length === 0) return [];
  return [
    {
      path: "mayReplace",
      cause: `would make ${listNames(anew.map(({ planned }) => planned.id))} anew in the run that turns passwords over`,
      mend: "in two runs: first the password, then this",
    },
  ];
}

/** One that was begun is not refused: the way back would be, too. */
export function incompleteStores(
  { stores }: Plan,
  { password, kept, leaving, away, replaced }: Change,
  { rollout }: Deployed,
): Problem[] {
  if (password?.due !== true || (rollout.versions?.databasePassword?.length ?? 1) > 1) return [];
  const standing = new Set(kept.flatMap(({ planned }) => (planned.role === "store" ? planned.store : [])));
  const there = [...kept, ...replaced].map(({ planned }) => planned.id).filter((id) => !away.includes(id));
  return [...standing].flatMap((name) => {
    const missing = [...stores, ...leaving.filter(({ role }) => role === "store")].filter(
      (each) => storeName(each) === name && !there.includes(each.id),
    );
    if (!storeOf(name).passwordsNeedAll || missing.length === 0) return [];
    return {
      path: `stores.${name}`,
      cause: `gets other passwords only while all its servers stand and stay, which ${listNames(missing.map(({ id }) => id))} does not`,
      mend: "in two runs: first that, with `secretVersions` and the root secret as they were; then the passwords",
    };
  });
}

/** Also of a server that is made anew, which could neither join newer ones nor take their data. */
export function storeDowngrades({ stores }: Plan, { servers, bundles }: Deployed): Problem[] {
  return stores.flatMap(({ store, settings }) => {
    const { vendor, title } = storeOf(store);
    if (vendor?.oneWay !== true) return [];
    const pushed = new RegExp(`^==> ${VERSIONS_FILE} .*\\n${vendor.package} (.+)$`, "m");
    const { version } = settings as VendorSettings;
    const newest = [version, ...servers.flatMap(({ id }) => pushed.exec(bundles[id] ?? "")?.[1] ?? [])]
      .sort(new Intl.Collator("en", { numeric: true }).compare)
      .at(-1)!;
    if (newest === version) return [];
    return {
      path: `stores.${store}.version`,
      cause: `is ${version}, and a server has ${newest}: ${title} does not open data that a newer version has had`,
      mend: `write ${newest} or a higher one`,
    };
  });
}

/** A server restarts only while all its peers serve, which one does not that has yet to come, or has said farewell. */
export function storeRestarts({ kept }: Change, { bundles }: Deployed): Problem[] {
  return kept.flatMap(({ planned }) => {
    if (planned.role !== "store") return [];
    const pushed = bundles[planned.id] ?? "";
    if (pushed.includes(`\nPEERS="${planned.peers.join(" ")}"\n`)) return [];
    const changed = changedFiles(pushed, bundle(ownFiles(planned)));
    if (!ownFiles(planned).some(({ path }) => changed.includes(path))) return [];
    return {
      path: `stores.${planned.store}`,
      cause: "would restart in the run in which a datacenter comes or leaves",
      mend: "in two runs: first the one, then the other",
    };
  });
}
