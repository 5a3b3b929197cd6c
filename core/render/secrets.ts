import type { ConfigFile } from "../base/file";
import { renderAcmeSecretFiles } from "./acme";
import type { Secrets } from "../config/spec";
import type { Plan, PlannedServer } from "../plan/plan";
import type { DerivedSecrets } from "../secrets/derive";
import { renderDatabaseTlsFiles } from "../tiers/database/render/tls";
import { findGroupAccount, listGroupAccountNames } from "../tiers/database/users/groupAccounts";
import { renderRoleSecretFiles } from "./files";
import { renderCredentialFiles } from "./backendOptions";
import { renderReceiverFiles } from "../tiers/monitoring/alertmanager";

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
