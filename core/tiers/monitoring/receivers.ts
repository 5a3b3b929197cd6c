/** The keys of `monitoring.alerts` that receive alerts, with Alertmanager's name for each integration. */
export const INTEGRATIONS = {
  email: "email",
  webhook: "webhook",
  slack: "slack",
  discord: "discord",
  teams: "msteamsv2",
  telegram: "telegram",
  pagerduty: "pagerduty",
  pushover: "pushover",
};

export type ReceiverName = keyof typeof INTEGRATIONS;

export const RECEIVER_NAMES = Object.keys(INTEGRATIONS) as ReceiverName[];

export function listReceivers(alerts: Partial<Record<ReceiverName, unknown>>): ReceiverName[] {
  return RECEIVER_NAMES.filter((name) => alerts[name] !== undefined);
}
