import { readFileSync, writeFileSync } from "node:fs";
import { basename, dirname } from "node:path";
import { parseArgs } from "node:util";
import { parseDocument, stringify } from "yaml";
import { changeOf } from "../change/change";
import { neverBuilt, openToAll } from "../change/checks/access";
import { type Deployed } from "../change/deployed";
import { standingOf } from "../change/standing";
import { bundlesOf } from "../change/files";
import { heldBy } from "../change/held";
import { pin } from "../change/pin";
import { refusals } from "../change/refuse";
import { otherTls } from "../change/checks/tls";
import { otherCertificates } from "../change/otherSecrets";
import { migratedByStanding } from "../change/releases";
import { upgrade } from "../change/versions";
import { words } from "../change/words";
import { readStackFile } from "../config/file";
import { otherStackFiles, stackOf } from "../config/folder";
import { NOTHING_KNOWN } from "../config/places";
import { formatProblem, formatProblems, type Problem } from "../config/problems";
import { readNodeFiles } from "../node/files";
import { interruption } from "../operate/interruption";
import { Stack } from "../operate/stack";
import { describe } from "../plan/describe";
import { checkTenants, NOTHING_HELD } from "../plan/lint/tenants";
import { filesOf } from "../render/files";
import { checkRendered } from "../render/lint/lint";
import { load } from "../plan/load";
import { tenantsOf } from "../plan/tenants";
import { readReleases } from "../operate/readReleases";
import { changedReleases, withReleases } from "../tiers/app/release";
import { verb } from "./verb";

const USAGE = `npm run plan -- [STACK | FILE]            prints what a stack file makes, and what that changes on what stands; no secret is read
npm run plan -- [STACK | FILE] --files ID  prints the configuration files of one server, e.g. lb-dc1
npm run plan -- [STACK | FILE] --pin       writes everybody's place into the file: from then on the file alone says who stands where
  --alone   looks at the file alone, neither at the state that pulumi has of the stack nor at other stacks' files beside it`;

/** Exit code: 0, 1 for problems in the stack file, 2 for wrong usage. */
async function main(): Promise<number> {
  let parsed: ReturnType<typeof parse>;
  try {
    parsed = parse();
  } catch (error) {
    console.error(`${(error as Error).message}\n\n${USAGE}`);
    return 2;
  }
  const { values, positionals } = parsed;
  if (values.help || positionals.length > 1) {
    console.log(USAGE);
    return values.help ? 0 : 2;
  }
  const argument = positionals[0] ?? "dev";
  const file = argument.endsWith(".yaml") ? argument : `Pulumi.${argument}.yaml`;
  const stack = stackOf(basename(file)) ?? "dev";

  const { raw, cloud, problems: unreadable } = readStackFile(file);
  if (unreadable.length > 0) return refused(unreadable, file);
  const deployed = values.alone ? "not asked for" : await standing(stack);
  interruption.throwIfAborted();
  const known = typeof deployed === "string" ? NOTHING_KNOWN : standingOf(deployed);
  const { plan: drawn, spec, secrets, problems, warnings } = load(raw, stack, new Date(), known);
  if (!drawn) return refused(problems, file);
  const nobody = { servers: [], releases: {}, brought: {}, bundles: {} };
  const stands = typeof deployed === "string" ? nobody : deployed;
  const read = await readReleases(spec, drawn, dirname(file), stands);
  const plan = migratedByStanding(withReleases(drawn, read.releases), stands);
  const tenant = { file: basename(file), ...(cloud !== undefined && { cloud }), spec, plan };
  const others = tenantsOf(values.alone ? [] : otherStackFiles(dirname(file), stack));
  const held = typeof deployed === "string" ? NOTHING_HELD : heldBy(deployed);
  const shared = checkTenants(tenant, others.tenants, held);
  const open = openToAll(raw, plan);
  const nodeFiles = readNodeFiles();
  const wrong = [
    ...checkRendered(plan, (node) => filesOf(plan, node, nodeFiles.samples)),
    ...shared.problems,
    ...read.problems,
    ...(typeof deployed !== "string" && neverBuilt(deployed) ? open : []),
  ];
  if (wrong.length > 0) return refused(wrong, file);
  for (const warning of [...warnings, ...read.warnings, ...open, ...others.warnings, ...shared.warnings])
    console.error(`warning:\n${formatProblem(warning)}`);
  if (values.files !== undefined) return printFiles(bundlesOf(plan, nodeFiles.samples), values.files);
  if (typeof deployed === "string") {
    console.error(`not compared with what stands: ${deployed}`);
    if (values.pin && !values.alone) {
      console.error("nothing was written: who stands where is not known. Of a stack that was never built: --alone");
      return 1;
    }
  } else if (plan.source === "existing") {
    const against = refusals(plan, spec, secrets, deployed, changeOf(plan, deployed));
    if (against.length > 0) return refused(against, file);
    const lines = ["pulumi preview --diff shows what changes on machines that exist"];
    const others = [...otherCertificates(plan, deployed), ...changedReleases(read.releases, deployed.releases)];
    console.log(["", ...lines, ...others].join("\n# ").trimStart());
  } else {
    const intent = { mayDelete: spec.mayDelete, mayReplace: spec.mayReplace, mayRepair: [] };
    const change = changeOf(plan, deployed, intent);
    const against = refusals(plan, intent, secrets, deployed, change);
    if (against.length > 0) return refused(against, file);
    const lines = [
      ...words(change, deployed, bundlesOf(plan, nodeFiles.samples)),
      ...otherTls(plan, deployed),
      ...otherCertificates(plan, deployed),
      ...changedReleases(read.releases, deployed.releases),
      ...upgrade(nodeFiles, plan, deployed),
    ];
    console.log(
      [
        "# what this changes, by datacenter:",
        ...(spec.mayReplace.length > 0 ? ["(images and zones by their names; pulumi preview asks the cloud)"] : []),
        ...(lines.length > 0 ? lines : ["nothing, unless secrets are others"]),
      ].join("\n# "),
    );
  }
  if (values.pin) {
    writeFileSync(file, pin(parseDocument(readFileSync(file, "utf8")), spec).toString({ lineWidth: 0 }));
    console.error(`${file}: every place is written down`);
    return 0;
  }
  const { firewall, loadBalancers } = plan;
  const shown = { ...describe(plan), rollout: loadBalancers.map((node) => node.id), firewall: firewall.flows };
  console.log(stringify(shown, { aliasDuplicateObjects: false }));
  return 0;
}

function refused(problems: Problem[], file: string): number {
  console.error(formatProblems(problems, file));
  return 1;
}

/** What the state has, or why it can't be read: a file may well be looked at before there is a stack. */
async function standing(name: string): Promise<Deployed | string> {
  try {
    return await (await Stack.existing({ name })).deployed();
  } catch (error) {
    return error instanceof Error ? error.message.split("\n")[0]! : String(error);
  }
}

function printFiles(bundles: Record<string, string>, id: string): number {
  const text = bundles[id];
  if (text === undefined) {
    console.error(`there is no server ${id}; there are ${Object.keys(bundles).join(", ")}`);
    return 2;
  }
  process.stdout.write(text);
  return 0;
}

function parse() {
  return parseArgs({
    allowPositionals: true,
    options: {
      files: { type: "string" },
      pin: { type: "boolean" },
      alone: { type: "boolean" },
      help: { type: "boolean", short: "h" },
    },
  });
}

void verb(main, 1);
