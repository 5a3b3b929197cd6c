import "../../../dev/harness/isolateEnvironment.ts";
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { mkdtempSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { stringify } from "yaml";
import { exec, execOrThrow } from "../../../clients/process/exec.ts";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { CloudSession, resolveCloudAccess } from "../../../clients/openstack/session.ts";
import { lab } from "../harness/support.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { startTlsProxy } from "../../support/tlsProxy.ts";

/*
 * Logs in to the lab's Keystone with the openstack CLI, ha-cluster's client and the Pulumi provider, from the same files
 * and variables. The account is in its own domain, so a client that ignores a domain setting fails.
 */

/** The name of the test's clouds.yaml entry, domain, project, user and application credential. */
const name = `login-${randomUUID().slice(0, 8)}`;
const password = `${randomUUID()} #"$`;
const folder = temporaryFolder();
const cleanUps: (() => unknown)[] = [folder.remove];
let account: Awaited<ReturnType<typeof createAccount>>;
let tls: Awaited<ReturnType<typeof startTlsProxy>>;
let openstackCli: string;

async function create(session: CloudSession, path: string, key: string, fields = {}) {
  const response = await session.call("identity", path, "POST", { body: { [key]: { name, ...fields } } });
  const { id } = ((await response.json()) as Record<string, { id: string }>)[key]!;
  cleanUps.unshift(() => session.call("identity", `${path}/${id}`, "DELETE"));
  return id;
}

async function createAccount() {
  const access = resolveCloudAccess({ cloud: "lab-admin" }, await lab.environment());
  const url = access.auth.auth_url!;
  const admin = await CloudSession.open(access);
  const domain = await create(admin, "domains", "domain");
  cleanUps.unshift(() =>
    admin.call("identity", `domains/${domain}`, "PATCH", { body: { domain: { enabled: false } } }),
  );
  const project = await create(admin, "projects", "project", { domain_id: domain });
  const user = await create(admin, "users", "user", { domain_id: domain, password });
  const { roles } = await admin.read<{ roles: { id: string }[] }>("identity", "roles?name=member");
  await admin.call("identity", `projects/${project}/users/${user}/roles/${roles[0]!.id}`, "PUT");

  const auth = { auth_url: url, user_id: user, password, project_id: project };
  const member = await CloudSession.open({ auth, interface: "public" });
  const path = `users/${user}/application_credentials`;
  const credential = await create(member, path, "application_credential", { secret: password });
  const token = await execOrThrow(openstackCli, ["token", "issue", "-f", "value", "-c", "id"], {
    env: { HOME: folder.path, ...toVariables(auth) },
  });
  return { url, domain, project, credential, token: token.trim() };
}

function toVariables(settings: Record<string, string>): Record<string, string> {
  return Object.fromEntries(Object.entries(settings).map(([key, value]) => [`OS_${key.toUpperCase()}`, value]));
}

before(async () => {
  // `lab.sh openstack` discards the OS_* variables, so the test runs the lab's CLI directly.
  const script = "from cloudlab.install import venv; print(venv.path() / 'bin/openstack')";
  openstackCli = (await execOrThrow("/usr/bin/python3", ["-c", script], { cwd: join(ROOT, "dev/lab") })).trim();
  account = await createAccount();
  tls = await startTlsProxy(folder.path, Number(new URL(account.url).port));
  cleanUps.unshift(tls.close);
});

after(async () => {
  process.chdir(ROOT);
  for (const cleanUp of cleanUps) await cleanUp();
});

interface LoginForm {
  env?: Record<string, string>;
  /** The cloud's entry in clouds.yaml. */
  cloud?: object;
  files?: Record<string, object>;
}

const byName = { username: name, password, project_name: name };
const domains = { user_domain_name: name, project_domain_name: name };
const fullAuth = () => ({ auth_url: account.url, ...byName, ...domains });
const openrc = (settings: Record<string, string>) => ({ env: toVariables({ auth_url: account.url, ...settings }) });
const overTls = (url: string) => ({ auth_type: "v3password", auth: { ...fullAuth(), auth_url: `${url}/v3` } });
const credentialLogin = { auth_type: "v3applicationcredential", application_credential_secret: password };

const FORMS: Record<string, () => LoginForm> = {
  "an unversioned URL and an empty region": () =>
    openrc({ ...fullAuth(), auth_url: new URL(account.url).origin, region_name: "" }),
  OS_TENANT_ID: () => openrc({ username: name, password, user_domain_name: name, tenant_id: account.project }),
  OS_TENANT_NAME: () => openrc({ username: name, password, ...domains, tenant_name: name }),
  OS_DEFAULT_DOMAIN: () => openrc({ ...byName, identity_api_version: "3", default_domain: account.domain }),
  "clouds.yaml and OS_PASSWORD": () => ({
    cloud: { auth: { ...fullAuth(), password: undefined } },
    env: { OS_PASSWORD: password },
  }),
  "secure.yaml": () => ({
    cloud: { auth: { ...fullAuth(), password: "outdated" } },
    files: { "secure.yaml": { clouds: { [name]: { auth: { password } } } } },
  }),
  domain_name: () => ({ cloud: { auth: { auth_url: account.url, ...byName, domain_name: name } } }),
  "a profile": () => ({
    cloud: { profile: "vendor", auth: byName },
    files: { "clouds-public.yaml": { "public-clouds": { vendor: { auth: { auth_url: account.url, ...domains } } } } },
  }),
  "a token": () => openrc({ auth_type: "v3token", token: account.token, project_id: account.project }),
  "an application credential by ID": () =>
    openrc({ ...credentialLogin, application_credential_id: account.credential }),
  "an application credential by name": () =>
    openrc({ ...credentialLogin, application_credential_name: name, username: name, user_domain_name: name }),
  cacert: () => ({ cloud: { ...overTls(tls.directUrl), cacert: tls.certFile } }),
  "verify: false": () => ({ cloud: { ...overTls(tls.directUrl), verify: false } }),
  "HTTPS_PROXY and OS_CACERT": () => ({
    cloud: overTls("https://cloud.test"),
    env: { HTTPS_PROXY: tls.proxyUrl, OS_CACERT: tls.certFile },
  }),
};

/** Changes to a new folder with the form's files and a Pulumi program that queries Nova. Returns the environment. */
function enterLoginFolder({ env, cloud, files }: LoginForm): NodeJS.ProcessEnv {
  process.chdir(mkdtempSync(join(folder.path, "form-")));
  const project = { name: "login", runtime: { name: "nodejs", options: { typescript: false } } };
  const all = { ...files, ...(cloud && { "clouds.yaml": { clouds: { [name]: cloud } } }), "Pulumi.yaml": project };
  for (const [file, content] of Object.entries(all)) writeFileSync(file, stringify(content));
  writeFileSync("index.js", 'exports.zones = require("@pulumi/openstack").compute.getAvailabilityZones({});');
  writeFileSync("package.json", "{}");
  symlinkSync(join(ROOT, "node_modules"), "node_modules");
  return { PATH: process.env.PATH, HOME: process.env.HOME, ...(cloud && { OS_CLOUD: name }), ...env };
}

function previewWithProvider(env: NodeJS.ProcessEnv) {
  const script = 'eval "$("$0")" && pulumi stack init --no-select login && pulumi preview --stack login';
  const state = { PULUMI_BACKEND_URL: `file://${process.cwd()}`, PULUMI_CONFIG_PASSPHRASE: "test" };
  return execOrThrow("bash", ["-c", script, join(ROOT, "toolchain", "env.sh")], {
    env: { ...env, ...state, HA_CLUSTER_CACHE: process.env.HA_CLUSTER_CACHE },
  });
}

async function assertClientAndProviderLogIn(env: NodeJS.ProcessEnv): Promise<void> {
  const session = await CloudSession.open(resolveCloudAccess({}, env));
  assert.equal(session.projectId, account.project);
  assert.deepEqual(await session.read("compute", "servers"), { servers: [] });
  assert.match(await previewWithProvider(env), /dc1/);
}

for (const [title, form] of Object.entries(FORMS))
  test(`logs in with ${title}`, async () => {
    const env = enterLoginFolder(form());
    const reference = await execOrThrow(openstackCli, ["token", "issue", "-f", "value", "-c", "project_id"], { env });
    assert.equal(reference.trim(), account.project);
    await assertClientAndProviderLogIn(env);
  });

test("a token keeps its project if no project is configured", () =>
  assertClientAndProviderLogIn(enterLoginFolder(openrc({ token: account.token, allow_reauth: "false" }))));

test("OS_TOKEN replaces a single sign-on login in clouds.yaml", () => {
  const cloud = { auth_type: "v3oidcpassword", auth: { ...fullAuth(), password: "for-the-identity-provider" } };
  return assertClientAndProviderLogIn(enterLoginFolder({ cloud, env: { OS_TOKEN: account.token } }));
});

test("clouds.yaml takes precedence over OS_PROJECT_NAME, as in the provider but unlike in the CLI", () =>
  assertClientAndProviderLogIn(enterLoginFolder({ cloud: { auth: fullAuth() }, env: { OS_PROJECT_NAME: "other" } })));

test("all three clients reject a wrong password", async () => {
  const env = enterLoginFolder(openrc({ ...fullAuth(), password: "wrong" }));
  assert.match((await exec(openstackCli, ["token", "issue"], { env })).stderr, /HTTP 401/);
  await assert.rejects(CloudSession.open(resolveCloudAccess({}, env)), { status: 401 });
  await assert.rejects(previewWithProvider(env), /Authentication failed/);
});

test("reads all pages of Nova, Glance and Neutron lists", async () => {
  const session = await CloudSession.open(resolveCloudAccess({}, await lab.environment()));
  for (const [service, path, key] of [
    ["compute", "flavors", "flavors"],
    ["image", "v2/images", "images"],
    ["network", "v2.0/subnets", "subnets"],
  ] as const) {
    const listIds = async (query: string) =>
      (await session.read<Record<string, { id: string }[]>>(service, path + query))[key]!.map(({ id }) => id).sort();
    const ids = await listIds("?limit=1");
    assert.ok(ids.length > 1, key);
    assert.deepEqual(ids, await listIds(""));
  }
});
