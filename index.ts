import * as pulumi from "@pulumi/pulumi";
import { signatures } from "./change/author";
import { type Change, changeOf, matched } from "./change/change";
import { neverBuilt, openToAll } from "./change/checks/access";
import { untold } from "./change/checks/secrets";
import { otherTls, TLS_STANDS } from "./change/checks/tls";
import { room } from "./change/checks/zones";
import { type Deployed } from "./change/deployed";
import { standingOf } from "./change/standing";
import { bundlesOf } from "./change/files";
import { heldBy } from "./change/held";
import { REBUILT } from "./change/logins";
import { cutShort, MAY_REPLACE, refusals, UNHEARD } from "./change/refuse";
import { type Rooms, UNWELL } from "./change/route";
import { marksOf, otherCertificates, otherSecrets } from "./change/otherSecrets";
import { migratedByStanding } from "./change/releases";
import { begin, IN_PART, shortened } from "./change/rollout";
import { former, rooted } from "./change/roots";
import { versionsWith } from "./change/secretVersions";
import { readState } from "./operate/state/read";
import { REFUSED } from "./change/takesBack";
import { upgrade } from "./change/versions";
import { words } from "./change/words";
import { addAddresses } from "./components/machines/addresses";
import { askCloud, objections, switchedOff } from "./components/machines/ask";
import { watchFailures, withNovasWords } from "./components/machines/failures";
import { askHosts, objectionsOf } from "./components/machines/hosts";
import { oneWay } from "./components/machines/images";
import { unreached } from "./components/machines/lost";
import { inAllocationPools } from "./components/machines/pools";
import { askRooms } from "./components/machines/room";
import { wanted } from "./components/machines/taken";
import { unseen } from "./components/machines/unseen";
import { turnOf } from "./components/author";
import { Cluster } from "./components/cluster";
import { firstOfEach, formatProblem, formatProblems, type Problem } from "./config/problems";
import { otherStackFiles, readOtherwise } from "./config/folder";
import { keysInTheClear, readPulumiConfig } from "./config/pulumi";
import { type NodeFiles, readNodeFiles } from "./node/files";
import { describe } from "./plan/describe";
import { checkTenants } from "./plan/lint/tenants";
import { load } from "./plan/load";
import { tenantsOf } from "./plan/tenants";
import { RECOVERS } from "./recover/preview";
import { filesOf } from "./render/files";
import { checkRendered } from "./render/lint/lint";
import { DerivedSecrets } from "./secrets/derive";
import { readReleases } from "./operate/readReleases";
import { changedReleases, withReleases } from "./tiers/app/release";
import { cloudAccess, CloudSession } from "./operate/openstack/session";
import { otherUsers } from "./change/databaseUsers";

// @pulumi/pulumi has an error made for every promise, see startup/traces.js. Three frames still say where a mistake is.
Error.stackTraceLimit = 3;

/** The stack file becomes a plan, the plan is held against what stands, and only then is anything made. */
export = async () => {
  const stack = pulumi.getStack();
  const nodeFiles = scripts();
  const config = readPulumiConfig();
  // What has an address by now may be what a run that was cut has made: recover/ looks for just that.
  const recovers = process.env[RECOVERS] !== undefined;
  const looks = pulumi.runtime.isDryRun() || recovers;
  const deployed = await readState(`${pulumi.getOrganization()}/${pulumi.getProject()}/${stack}`).catch(unreadable);
  if (deployed.begun.length > 0) throw new pulumi.RunError(cutShort(deployed.begun, stack));
  const { plan: drawn, spec, secrets, problems, warnings } = load(config, stack, new Date(), standingOf(deployed));
  refuse([...readOtherwise(process.cwd(), stack, config), ...problems, ...keysInTheClear(config)]);
  if (!drawn) throw new Error("a stack without problems has a plan");
  const read = await readReleases(spec, drawn, process.cwd(), deployed);
  const plan = migratedByStanding(withReleases(rooted(drawn, secrets, deployed), read.releases), deployed);
  const tenant = { file: `Pulumi.${stack}.yaml`, ...cloudName(), spec, plan };
  const others = tenantsOf(otherStackFiles(process.cwd(), stack));
  const shared = checkTenants(tenant, others.tenants, heldBy(deployed));
  const open = openToAll(config, plan);
  refuse([...shared.problems, ...read.problems, ...(neverBuilt(deployed) ? open : [])]);
  refuse(checkRendered(plan, (node) => filesOf(plan, node, nodeFiles.samples)));
  warn([...warnings, ...read.warnings, ...open, ...others.warnings, ...shared.warnings]);

  const { mayDelete, mayReplace } = spec;
  const named = (variable: string): string[] => (process.env[variable] ?? "").split(",");
  const intent = {
    mayDelete,
    mayReplace,
    mayRepair: named(MAY_REPLACE),
    unheard: named(UNHEARD),
    rebuilt: named(REBUILT),
    unwell: named(UNWELL),
    tlsStands: process.env[TLS_STANDS],
  };
  const asked = await askCloud(plan, matched(plan, deployed), intent);
  const told = !pulumi.runtime.isDryRun() && versionsWith(plan.secretVersions, deployed).databasePassword.length > 1;
  const cloud = { ...asked.cloud, off: told ? await switchedOff(deployed, session) : [] };
  const changeWith = (rooms: Rooms): Change => changeOf(plan, deployed, intent, { ...cloud, rooms });
  const unasked = await withNovasWords(changeWith({}), session);
  refuse([
    // A cluster whose state is lost is no new one, and has the root secret that it has.
    ...(recovers && unasked.first ? [] : refusals(plan, intent, secrets, deployed, unasked, cloud)),
    ...(process.env[IN_PART] === undefined ? untold(unasked) : []),
    ...asked.problems,
    ...(recovers ? [] : await objections(plan, deployed, unasked, session)),
  ]);
  if (spec.machines.source === "existing" && !looks)
    refuse(objectionsOf(await askHosts(plan, secrets), plan, secrets, deployed));
  if (!looks) refuse(await unreached(unasked));
  const turn = await turnOf(deployed, stack, session);
  const newAddresses = wanted(plan, deployed, unasked);
  if (!recovers) refuseUp([...turn.problems, ...(await unseen(plan, newAddresses, session))]);
  // Only when nothing else speaks against it: a server is made to find out, which a preview never does.
  const { rooms, problems: notAsked } = looks
    ? { rooms: {}, problems: [] }
    : await askRooms(deployed, plan.clusterName, changeWith, session);
  const change = changeWith(rooms);
  refuse([...notAsked, ...firstOfEach(room(change, { ...cloud, rooms }))]);
  warn(await oneWay(plan, change));
  if (newAddresses.length > 0) warn(await inAllocationPools(plan));
  if (!looks) refuse(await addAddresses(plan, change, session));
  if (!looks && plan.source === "openstack") void watchFailures(change, session, warn);
  const texts = bundlesOf(plan, nodeFiles.samples);
  const derived = DerivedSecrets.of(secrets, plan);
  const summary = [
    ...words(change, deployed, texts),
    ...otherTls(plan, deployed),
    ...otherUsers(plan, deployed),
    ...otherCertificates(plan, deployed),
    ...otherSecrets(secrets, derived, deployed),
    ...changedReleases(read.releases, deployed.releases),
    ...former(plan, secrets, deployed, change),
    ...upgrade(nodeFiles, plan, deployed),
  ];
  if (summary.length > 0) void pulumi.log.info(`what this changes, by datacenter:\n${summary.join("\n")}`);

  const cluster = new Cluster("cluster", {
    plan,
    secrets,
    nodeFiles,
    change,
    begun: {
      ...shortened(begin(plan, change, deployed, nodeFiles.samples), deployed),
      by: turn.by,
      secrets: marksOf(plan, secrets, derived),
      ...(!looks && { note: await turn.note() }),
    },
    publicKey: deployed.publicKey,
    signatures: signatures(texts, deployed, turn.by),
    releases: read.releases,
    inPart: process.env[IN_PART] !== undefined,
    mayDestroy: spec.mayDestroy,
  });
  const { vips, urls, servers, listeners, ssh, quorumRisk } = describe(plan);
  return {
    /** VIPs by name and family. */
    vips,
    /** Where every service answers. */
    urls,
    /** Every server with its addresses. */
    servers,
    /** What haproxy listens on, on each load balancer, also where the VIP is not. */
    listeners,
    /** How to log in to each server; the key is the output `sshPrivateKey`. */
    ssh,
    sshPrivateKey: cluster.clientKey,
    /** Lines for known_hosts(5), so that no login has to trust blindly. */
    sshKnownHosts: cluster.knownHosts,
    ...(quorumRisk !== undefined && { quorumRisk }),
  };

  function refuse(found: readonly Problem[]): void {
    if (found.length > 0) throw new pulumi.RunError(formatProblems(found, `stack ${stack}`));
  }

  /** Who may not push, or not yet, may still see what a push would do. */
  function refuseUp(found: readonly Problem[]): void {
    if (!looks) refuse(found);
    for (const problem of found) void pulumi.log.warn(`${REFUSED}\n${formatProblem(problem)}`);
  }
};

function warn(found: readonly Problem[]): void {
  for (const warning of found) void pulumi.log.warn(formatProblem(warning));
}

/** The cloud that the OpenStack provider makes everything in. */
function session(): Promise<CloudSession> {
  const region = new pulumi.Config("openstack").get("region");
  return CloudSession.open(cloudAccess({ ...cloudName(), region }, process.env));
}

function cloudName(): { cloud?: string } {
  const cloud = new pulumi.Config("openstack").get("cloud");
  return cloud === undefined ? {} : { cloud };
}

function scripts(): NodeFiles {
  try {
    return readNodeFiles();
  } catch (error) {
    throw new pulumi.RunError((error as Error).message);
  }
}

/** Nothing is changed blindly. */
function unreadable(error: unknown): Deployed {
  throw new pulumi.RunError(
    `what stands can't be read from the state, so that nothing can be compared with it, and nothing was changed: ${error instanceof Error ? error.message : String(error)}`,
  );
}
