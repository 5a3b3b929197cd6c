import type { CloudRequest } from "./fetchFromCloud.ts";

/** Builds the request to Keystone's /v3/auth/tokens that returns a token and its service catalog. */
export function buildTokenRequest(auth: Record<string, string>): CloudRequest {
  const user =
    auth.user_id === undefined ? { name: auth.username, domain: selectDomain(auth, "user") } : { id: auth.user_id };
  const project =
    auth.project_id === undefined
      ? auth.project_name && { name: auth.project_name, domain: selectDomain(auth, "project") }
      : { id: auth.project_id };
  const post = (method: string, credentials: object, scope?: object): CloudRequest => ({
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ auth: { identity: { methods: [method], [method]: credentials }, scope } }),
  });

  switch (selectAuthType(auth)) {
    case "password":
      if (auth.username !== undefined || auth.user_id !== undefined) requireSetting(auth, "password");
      // Without a scope, Keystone uses the user's default project.
      return post("password", { user: { ...user, password: auth.password } }, project ? { project } : undefined);
    case "applicationcredential": {
      const { application_credential_id: id, application_credential_name: name } = auth;
      const secret = requireSetting(auth, "application_credential_secret");
      // An application credential implies its project, and Keystone rejects a scope.
      return post("application_credential", id === undefined ? { name, user, secret } : { id, secret });
    }
    case "token": {
      const id = requireSetting(auth, "token");
      if (project) return post("token", { id }, { project });
      // Validate the token instead of exchanging it, so that it keeps its project.
      return { method: "GET", headers: { "X-Auth-Token": id, "X-Subject-Token": id } };
    }
    default:
      throw new Error(
        `Cannot log in to OpenStack: auth_type ${auth.auth_type} is not supported. Use an application credential or a token; see docs/clouds.md, "Log in"`,
      );
  }
}

function selectAuthType(auth: Record<string, string>): string {
  // A Keystone token takes precedence over other credentials, as in the Pulumi OpenStack provider.
  if (auth.token !== undefined) return "token";
  if (auth.password === undefined && (auth.application_credential_id ?? auth.application_credential_name))
    return "applicationcredential";
  return auth.auth_type?.replace(/^v3/, "") ?? "password";
}

function selectDomain(auth: Record<string, string>, owner: "user" | "project"): object {
  for (const prefix of [`${owner}_domain`, "domain", "default_domain"]) {
    const [id, name] = [auth[`${prefix}_id`], auth[`${prefix}_name`]];
    if (id !== undefined) return { id };
    if (name !== undefined) return { name };
  }
  return { id: auth.default_domain ?? "default" };
}

function requireSetting(auth: Record<string, string>, key: string): string {
  const value = auth[key];
  if (value !== undefined) return value;
  throw new Error(
    `Cannot log in to OpenStack: the ${key} is missing. Set OS_${key.toUpperCase()}, or auth.${key} in clouds.yaml`,
  );
}
