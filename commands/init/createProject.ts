import { randomBytes } from "node:crypto";
import { appendFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { isMap, isScalar, parse, parseDocument, stringify, type YAMLMap } from "yaml";
import { errorMessage } from "../../core/base/format.ts";
import { listProjectDefaults, type ProjectFile } from "../../core/config/projectDefaults.ts";
import { readProjectFile, readStackFile } from "../../core/config/readStackFile.ts";
import { getStackFilePath } from "../../core/config/stackFiles.ts";
import { formatProblems } from "../../core/config/problems.ts";
import { PACKAGE_ROOT } from "../../clients/project.ts";
import { findPassphraseVariable, getPassphrasePath } from "../../clients/pulumi/passphrase.ts";
import { Stack } from "../../clients/pulumi/stack.ts";
import type { Protection } from "./chooseProtection.ts";
import type { OwnConfigStack } from "./adopt/generateOwnConfigStack.ts";

const ROOT_SECRET_KEY = "ha-cluster:rootSecret";
const SCHEMA_PATH = "node_modules/ha-cluster/dist/stack.schema.json";

/** Besides the packages: the state, and the logins, keys, passwords and data that operators save in a project's folder. */
const IGNORED_FILES = [
  ...["/node_modules/", "/state/", "/*-state.json"],
  ...["/clouds.y*ml", "/secure.y*ml", "/*openrc*", "/.env"],
  ...["/PASSWORD", "/key", "/*.key", "/*key.pem", "/id_*"],
  ...["/*.sql", "/*.sql.*", "/*.dump"],
];

export interface CreateProjectOptions {
  folder: string;
  stackName: string;
  /** The stack file to copy instead of the template. */
  sourceFile?: string;
  template?: "stack" | "dedicated" | "compact";
  /** The text of a stack file without secrets, to use instead of the template. */
  generatedText?: string;
  /** The stack file, configuration files and secrets of existing load balancers, to use instead of the template. */
  adopted?: OwnConfigStack;
  /** The keys for backups and alerts, which replace those of the template or `sourceFile`. */
  protection: Protection;
  backendUrl?: string;
  /** Whether to ignore an exported passphrase. */
  newPassphrase?: boolean;
}

export interface NewProject {
  createdFiles: string[];
  stackFile: string;
  /** The folder of the Pulumi state. Undefined if a backend URL was given, or the project already existed. */
  stateFolder?: string;
  /** The file that holds the Pulumi passphrase. Undefined if the environment already provides a passphrase. */
  passphraseFile?: string;
  isPassphraseNew: boolean;
  /** The configuration paths of the secrets in `sourceFile` that the new stack could not decrypt. */
  removedSecrets: string[];
}

/** Creates a stack, and the Pulumi project unless the folder has one. If that fails, it removes what it has created. */
export async function createProject({
  folder,
  stackName,
  sourceFile,
  template = "stack",
  generatedText,
  adopted,
  protection,
  backendUrl,
  newPassphrase,
}: CreateProjectOptions): Promise<NewProject> {
  const isNewProject = !existsSync(join(folder, "Pulumi.yaml"));
  const project = readProjectFile(folder);
  const hasPassphrase = !newPassphrase && findPassphraseVariable(process.env) !== undefined;
  const passphraseFile = hasPassphrase ? undefined : getPassphrasePath(stackName, process.env);
  const isPassphraseNew = passphraseFile !== undefined && !existsSync(passphraseFile);
  const stateFolder = !isNewProject || backendUrl || process.env.PULUMI_BACKEND_URL ? undefined : join(folder, "state");
  const stackFile = getStackFilePath(stackName, project);
  const { text, removedSecrets } =
    sourceFile === undefined
      ? {
          text: generatedText ?? renderTemplate(`${template}.yaml`, project),
          removedSecrets: [],
        }
      : copyStackFile(sourceFile, hasPassphrase);
  const schemaComment = `# yaml-language-server: $schema=${relative(dirname(stackFile), SCHEMA_PATH)}`;
  const files: Record<string, string> = {
    ...(isNewProject && {
      "Pulumi.yaml": renderProjectFile(stateFolder === undefined ? backendUrl : `file://${stateFolder}`),
      "main.js": readFileSync(templatePath("main.js"), "utf8"),
    }),
    // The JSON Schema requires keys that a stack with `ownConfig` omits, so its stack file does not refer to it.
    [stackFile]: adopted?.text ?? `${schemaComment}\n${withSettings(text, protection.settings)}`,
    ...adopted?.files,
  };
  const existing = Object.keys(files).filter((name) => existsSync(join(folder, name)));
  if (existing.length > 0)
    throw new Error(
      `Cannot create stack ${stackName}: ${folder} already contains ${existing.join(", ")}. ${isNewProject ? "Use an empty folder." : "Choose another name with --stack."}`,
    );
  const gitignore = join(folder, ".gitignore");
  if (!existsSync(gitignore)) files[".gitignore"] = "";
  const manifest = join(folder, "package.json");
  if (isNewProject && !existsSync(manifest)) files["package.json"] = '{ "private": true }\n';
  else if (isNewProject && (JSON.parse(readFileSync(manifest, "utf8")) as { type?: string }).type === "module")
    throw new Error(
      'Cannot create the project: main.js is CommonJS, but package.json has "type": "module". Remove that line.',
    );
  const environment = hasPassphrase
    ? {}
    : { PULUMI_CONFIG_PASSPHRASE: undefined, PULUMI_CONFIG_PASSPHRASE_FILE: passphraseFile };
  const stack = await Stack.openExisting({ name: stackName, checkout: folder, environment });

  let isStackCreated = false;
  const createdPaths: string[] = [];
  const createFile = (path: string, content: string, mode?: number): void => {
    const newFolder = mkdirSync(dirname(path), { recursive: true });
    if (newFolder !== undefined) createdPaths.push(newFolder);
    writeFileSync(path, content, { flag: "wx", mode });
    createdPaths.push(path);
  };
  try {
    for (const [name, content] of Object.entries(files)) createFile(join(folder, name), content);
    if (isPassphraseNew) createFile(passphraseFile, `${randomBytes(24).toString("base64")}\n`, 0o600);
    if (stateFolder !== undefined && !existsSync(stateFolder)) {
      mkdirSync(stateFolder, { mode: 0o700 });
      createdPaths.push(stateFolder);
    }
    await stack.runOrThrow(["stack", "init", stackName]);
    isStackCreated = true;
    // Pass the new `rootSecret` on standard input, to keep it out of the process list.
    const input = `v2.${randomBytes(33).toString("base64")}`;
    await stack.runOrThrow(["config", "set", "--secret", ROOT_SECRET_KEY, "--stack", stackName], { input });
    for (const [key, value] of Object.entries({ ...adopted?.secrets, ...protection.secrets }))
      await stack.runOrThrow(["config", "set", "--secret", "--path", `ha-cluster:${key}`, "--stack", stackName], {
        input: value,
      });
  } catch (error) {
    // Without `gracefulShutdownMessage`, this also runs after Ctrl-C.
    if (isStackCreated) await stack.pulumi(["stack", "rm", "--yes", stackName], { gracefulShutdownMessage: undefined });
    for (const path of createdPaths) rmSync(path, { recursive: true, force: true });
    throw new Error(`Cannot create stack ${stackName}. The new files were removed again.\n${errorMessage(error)}`, {
      cause: error,
    });
  }
  ignorePrivateFiles(gitignore);
  return { createdFiles: Object.keys(files), stackFile, stateFolder, passphraseFile, isPassphraseNew, removedSecrets };
}

/** Adds the missing lines of {@link IGNORED_FILES} to a .gitignore file. */
function ignorePrivateFiles(path: string): void {
  const text = readFileSync(path, "utf8");
  const present = text.split("\n").map((line) => line.trim());
  const missing = IGNORED_FILES.filter((line) => !present.includes(line));
  if (missing.length > 0) appendFileSync(path, `${/[^\n]$/.test(text) ? "\n" : ""}${missing.join("\n")}\n`);
}

function withSettings(text: string, settings: Protection["settings"]): string {
  const document = parseDocument(text);
  for (const [path, value] of Object.entries(settings))
    document.setIn(["config", ...`ha-cluster:${path}`.split(".")], document.createNode(value));
  return document.toString({ lineWidth: 0 });
}

function templatePath(name: string): string {
  return join(import.meta.dirname, "templates", name);
}

/** Renders the new project's Pulumi.yaml, with the same runtime settings as ha-cluster's own Pulumi.yaml. */
function renderProjectFile(backendUrl: string | undefined): string {
  const project = parse(readFileSync(join(PACKAGE_ROOT, "Pulumi.yaml"), "utf8")) as object;
  return stringify(
    { ...project, main: "main.js", ...(backendUrl && { backend: { url: backendUrl } }) },
    { lineWidth: 0 },
  );
}

/** Renders the example stack file, without the values that would override the project's defaults. */
function renderTemplate(name: string, project: ProjectFile): string {
  const document = parseDocument(readFileSync(templatePath(name), "utf8"));
  const config = document.get("config") as YAMLMap;
  for (const { path } of listProjectDefaults(project)) if (config.hasIn(path)) config.deleteIn(path);
  return document.toString({ lineWidth: 0 });
}

/** Copies a stack file without `rootSecret`, and without other secrets if the new stack cannot decrypt them. */
function copyStackFile(sourceFile: string, hasPassphrase: boolean): { text: string; removedSecrets: string[] } {
  const { problems } = readStackFile(sourceFile);
  if (problems.length > 0) throw new Error(formatProblems(problems, sourceFile));
  const document = parseDocument(readFileSync(sourceFile, "utf8").replace(/^# yaml-language-server:.*\n/m, ""));
  const config = document.get("config");
  if (!isMap(config))
    throw new Error(`Cannot use ${sourceFile}: it has no \`config\` section. Give a Pulumi stack file.`);
  config.delete(ROOT_SECRET_KEY);
  config.delete("ha-cluster:formerRootSecret");
  const canDecrypt = document.has("encryptedkey") || (document.has("encryptionsalt") && hasPassphrase);
  if (!canDecrypt) document.delete("encryptionsalt");
  const removedSecrets = canDecrypt ? [] : removeSecrets(config);
  return { text: document.toString({ lineWidth: 0 }), removedSecrets };
}

/** Removes every `{ secure: … }` value from a map, and returns their paths. */
function removeSecrets(map: YAMLMap, prefix = ""): string[] {
  return [...map.items].flatMap(({ key, value }) => {
    if (!isMap(value) || !isScalar(key)) return [];
    const path = `${prefix}${String(key.value)}`;
    if (!value.has("secure")) return removeSecrets(value, `${path}.`);
    map.delete(key);
    return [path];
  });
}
