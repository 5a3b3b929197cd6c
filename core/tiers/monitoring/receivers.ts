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

export interface EmailReceiver {
  to: string[];
  from: string;
  host: string;
  port: number;
  tls: boolean;
  user?: string;
  password?: string;
}

/** The value of `monitoring.alerts`, with its secrets in plain text. */
export interface AlertReceivers {
  email?: EmailReceiver;
  webhook?: string;
  slack?: string;
  discord?: string;
  teams?: string;
  telegram?: { token: string; chatId: number };
  pagerduty?: string;
  pushover?: { token: string; userKey: string };
  criticalOnly?: ReceiverName[];
  heartbeat?: string;
}

export function listReceivers(alerts: Partial<Record<ReceiverName, unknown>>): ReceiverName[] {
  return RECEIVER_NAMES.filter((name) => alerts[name] !== undefined);
}
