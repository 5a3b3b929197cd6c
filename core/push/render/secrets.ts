import type { ConfigFile } from "../../base/file.ts";
import { renderAcmeSecretFiles } from "../../tiers/balancer/render/acme.ts";
import type { Secrets } from "../../config/spec.ts";
import type { Plan, PlannedServer } from "../../plan/plan.ts";
import type { DerivedSecrets } from "../../secrets/derive.ts";
import { renderDatabaseTlsFiles } from "../../tiers/database/render/tls.ts";
import { findGroupAccount, listGroupAccountNames } from "../../tiers/database/users/groupAccounts.ts";
import { renderRoleSecretFiles } from "./serverFiles.ts";
import { renderCredentialFiles } from "../../tiers/balancer/render/backendOptions.ts";
import { renderReceiverFiles } from "../../tiers/monitoring/alertmanager.ts";

/**
 * Renders all secret files of a server, in plain text.
 *
 * @param configured the secrets from the stack file
 */
export function renderServerSecrets(
  plan: Plan,
  node: PlannedServer,
  configured: Secrets,
  derived: DerivedSecrets,
): ConfigFile[] {
  const account = plan.database && (node.role === "app-server" ? findGroupAccount(node) : plan.database);
  const groupPasswords = listGroupAccountNames(plan.database?.access).map(
    (name) => [name, derived.databasePassword(name)] as const,
  );
  return [
    ...renderRoleSecretFiles(plan, node, {
      ...configured,
      vrrp: configured.vrrpPassword ?? derived.vrrpPassword(),
      database: account ? derived.databasePassword(account.user) : "",
      userPasswords: { ...configured.userPasswords, ...Object.fromEntries(groupPasswords) },
      corosync: derived.corosyncKey(),
      storePassword: derived.storePassword.bind(derived),
    }),
    ...(node.role === "load-balancer" ? renderCredentialFiles(configured) : []),
    ...(node.role === "load-balancer" && configured.alerts ? renderReceiverFiles(configured.alerts) : []),
    ...renderDatabaseTlsFiles(plan, node.role, derived),
    ...renderAcmeSecretFiles(plan, node, derived),
  ];
}
