import { dirname } from "node:path";
import { SERVER_SCRIPTS_DIR } from "../../../core/base/file.ts";
import { type Finding, createRedeployFinding } from "../finding.ts";
import type { DeployedMachine } from "../../../clients/pulumi/deployed.ts";
import type { FileFacts, MachineFacts } from "../gather/facts.ts";
import type { PushedFile } from "../../../core/state/pushedFiles.ts";
import { OWN_FILE_PATH_PATTERN } from "../../../core/hosts/ownConfigFiles.ts";
import { filesOf } from "../../../core/state/ServerFiles.ts";

/** Checks that every deployed file is unchanged, and that the scripts folder contains no other files. */
export function checkDeployedFiles(machine: DeployedMachine, facts: MachineFacts): Finding[] {
  const deployedPaths = new Set(machine.files.map(({ path }) => path));
  // The Pulumi state holds only the latest version of the server scripts. Older scripts are compared by version hash.
  const hasScriptContents = machine.files.some(({ part }) => part === "scripts");
  return [
    ...machine.files.flatMap((file) =>
      checkDeployedFile(machine, file, facts.files.get(file.path) ?? { state: "absent" }),
    ),
    ...(hasScriptContents ? [] : checkScriptVersion(machine, facts)),
    ...(hasScriptContents ? facts.scripts : [])
      .map((name) => `${SERVER_SCRIPTS_DIR}/${name}`)
      .filter((path) => !deployedPaths.has(path))
      .map((path) =>
        createRedeployFinding("scripts", {
          check: "files",
          where: machine.name,
          what: path,
          expected: "only deployed scripts",
          found: "an unknown file",
        }),
      ),
    ...facts.missingManagedFiles
      .filter((path) => !deployedPaths.has(path) && dirname(path) !== SERVER_SCRIPTS_DIR)
      .map((path) => createMissingFileFinding(machine.name, path, "config")),
    ...(facts.interruptedFileBundle === undefined
      ? []
      : [createInterruptedDeployFinding(machine.name, facts.interruptedFileBundle)]),
  ];
}

function checkScriptVersion({ name, scripts }: DeployedMachine, { scriptsVersion }: MachineFacts): Finding[] {
  if (scripts === undefined || scriptsVersion === scripts) return [];
  const base = { check: "files", where: name, what: SERVER_SCRIPTS_DIR } as const;
  return [
    createRedeployFinding("scripts", {
      ...base,
      expected: `scripts ${scripts}`,
      found: `different scripts (${scriptsVersion})`,
    }),
  ];
}

/** Reports a server whose scripts, secrets or configuration were never installed, according to the Pulumi state. */
export function checkUnfinishedDeploymentSteps(machine: DeployedMachine): Finding[] {
  const parts = (["scripts", "secrets", "config"] as const).filter((part) => machine.commands[part] === undefined);
  if (parts.length === 0) return [];
  return [
    {
      check: "files",
      where: machine.name,
      what: parts.join(", "),
      severity: "drift",
      expected: "installed by the last deployment",
      found: "never finished",
      hint: "pulumi up",
    },
  ];
}

function checkDeployedFile(machine: DeployedMachine, file: PushedFile, facts: FileFacts): Finding[] {
  const where = machine.name;
  const base = { check: "files", where, what: file.path } as const;
  if (facts.state === "absent") return [createMissingFileFinding(where, file.path, file.part)];
  if (facts.state === "other") {
    return [
      createRedeployFinding(file.part, { ...base, expected: "a file", found: "a link, a directory or a device" }),
    ];
  }
  const findings: Finding[] = [];
  if (!facts.isUnchanged)
    findings.push(createRedeployFinding(file.part, { ...base, ...describeFirstDifference(file, facts.text) }));
  const keepsHostPermissions = OWN_FILE_PATH_PATTERN.test(file.path) && filesOf(machine).usesOwnConfig;
  if (!keepsHostPermissions && (facts.mode !== file.mode || facts.owner !== file.owner)) {
    findings.push(
      createRedeployFinding(file.part, {
        ...base,
        expected: `mode ${file.mode}, owner ${file.owner}`,
        found: `mode ${facts.mode}, owner ${facts.owner}`,
      }),
    );
  }
  return findings;
}

function createMissingFileFinding(where: string, path: string, part: PushedFile["part"]): Finding {
  return createRedeployFinding(part, {
    check: "files",
    where,
    what: path,
    expected: "the deployed file",
    found: "missing",
  });
}

function createInterruptedDeployFinding(where: string, bundle: string): Finding {
  return createRedeployFinding(bundle === "secrets" ? "secrets" : "config", {
    check: "files",
    where,
    what: `push of ${bundle}`,
    expected: "finished",
    found: "killed partway; the next deployment first rolls back the partly installed files",
  });
}

/** Describes the first line that differs. The content of a secret file is never shown. */
function describeFirstDifference(file: PushedFile, text: string | undefined): { expected: string; found: string } {
  if (file.part === "secrets" || text === undefined) {
    return { expected: "the deployed content (secret)", found: "different content" };
  }
  const [expected, found] = [file.text.split("\n"), text.split("\n")];
  let at = expected.findIndex((line, index) => line !== found[index]);
  // Text was appended to the file. Show its first line that is not blank.
  if (at < 0) at = found.findIndex((line, index) => index >= expected.length && line !== "");
  if (at < 0) return { expected: "the deployed content", found: "additional blank lines at the end" };
  return {
    expected: `line ${at + 1}: ${formatFileLine(expected[at])}`,
    found: `line ${at + 1}: ${formatFileLine(found[at])}`,
  };
}

function formatFileLine(line: string | undefined): string {
  return line === undefined || line === "" ? "(nothing)" : line.trim();
}
