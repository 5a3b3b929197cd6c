import type { AlertReceivers } from "../../../core/tiers/monitoring/schema.ts";

export interface MockMessage {
  receiver: string;
  text: string;
  /** How the message departs from the vendor's format. */
  error?: string;
}

/** Alertmanager has the last three built in. The mocks' network has only loopback, to which /etc/hosts maps them all. */
export const MOCK_HOSTS = ["mock.example", "api.telegram.org", "events.pagerduty.com", "api.pushover.net"];

/** The value of `monitoring.alerts` that receiverMocks.ts accepts. */
export const MOCK_SETTINGS = {
  email: {
    to: ["ops@acme.example"],
    from: "cluster@acme.example",
    host: "mock.example",
    port: 587,
    tls: true,
    user: "ops@acme.example",
    password: `it's "s3cret"; 100% \\ @:/#`,
  },
  webhook: "https://mock.example/s3cret-webhook",
  slack: "https://mock.example/services/T0/B0/s3cret",
  discord: "https://mock.example/api/webhooks/1/s3cret",
  teams: "https://mock.example/workflows/s3cret",
  telegram: { token: "123:s3cret", chatId: -1001234567890 },
  pagerduty: "s3cret".padEnd(32, "0"),
  pushover: { token: "s3cret".padEnd(30, "1"), userKey: "s3cret".padEnd(30, "2") },
  heartbeat: "https://mock.example/s3cret-heartbeat",
} satisfies AlertReceivers;
