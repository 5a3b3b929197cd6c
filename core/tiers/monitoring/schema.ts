import { z } from "zod";
import type { Decrypted } from "../../base/encrypted.ts";
import {
  booleanSchema,
  docs,
  fieldDescriptions,
  listOf,
  patternStringSchema,
  portSchema,
  secret,
  section,
  text,
} from "../../base/fields.ts";
import { RECEIVER_NAMES } from "./receivers.ts";

// Alertmanager treats addresses as templates, so they must not contain braces.
const addressSchema = (example: string) =>
  patternStringSchema(/^[\w+'=-]+(\.[\w+'=-]+)*@[a-z\d-]+(\.[a-z\d-]+)*$/i, "an email address", example);

const emailSchema = section(
  "a map of email settings",
  "{ to: [ops@acme.example], from: cluster@acme.example, host: smtp.acme.example }",
  {
    to: listOf(addressSchema("ops@acme.example"), "email addresses").register(docs, {
      description: "A list of the addresses that receive [alerts](monitor.md#turn-on-alerts)",
      effect: "reload",
    }),
    from: addressSchema("cluster@acme.example").register(docs, {
      description: "The sender's address",
      effect: "reload",
    }),
    host: patternStringSchema(/^[a-z\d][a-z\d.-]*$/i, "a host name or IPv4 address", "smtp.acme.example").register(
      docs,
      {
        description: "The SMTP server",
        effect: "reload",
      },
    ),
    port: portSchema(587)
      .default(587)
      .register(docs, { description: "The SMTP port. 465 uses implicit TLS", effect: "reload" }),
    tls: booleanSchema().default(true).register(docs, {
      description: "Set `false` for a relay without STARTTLS",
      limits: "must be `true` with `user`",
      effect: "reload",
    }),
    user: text("the SMTP user", "acme")
      .optional()
      .register(docs, { description: "The SMTP user", default: "no login", effect: "reload" }),
    password: secret("the SMTP password, as a secret,").optional().register(docs, {
      description: "The SMTP password; **secret**",
      default: "**required** with `user`",
      effect: "reload",
    }),
  },
  { hidden: true },
);

const secretSchema = (what: string) => secret(`${what}, as a secret,`);

const telegramSchema = section(
  "a map of Telegram settings",
  "{ token: { secure: … }, chatId: -1001234567890 }",
  {
    token: secretSchema("the bot's token").register(docs, {
      description: "The token of a Telegram bot; **secret**",
      effect: "reload",
    }),
    chatId: z
      .number()
      .register(fieldDescriptions, { what: "the numeric ID of a Telegram chat", example: "-1001234567890" })
      .register(docs, { description: "The numeric ID of the chat that the bot writes to", effect: "reload" }),
  },
  { hidden: true },
);

const pushoverSchema = section(
  "a map of Pushover settings",
  "{ token: { secure: … }, userKey: { secure: … } }",
  {
    token: secretSchema("the application's token").register(docs, {
      description: "The API token of a Pushover application; **secret**",
      effect: "reload",
    }),
    userKey: secretSchema("the user or group key").register(docs, {
      description: "The key of the Pushover user or group; **secret**",
      effect: "reload",
    }),
  },
  { hidden: true },
);

const alertsSchema = section(
  "a map of alert receivers, or `none`,",
  "{ webhook: { secure: … } }",
  {
    email: emailSchema.optional(),
    webhook: secretSchema("the webhook's URL").optional().register(docs, {
      description: "A URL that receives alerts in Alertmanager's JSON format; **secret**",
      effect: "reload",
    }),
    slack: secretSchema("the webhook's URL")
      .optional()
      .register(docs, { description: "The URL of a Slack incoming webhook; **secret**", effect: "reload" }),
    discord: secretSchema("the webhook's URL")
      .optional()
      .register(docs, { description: "The URL of a Discord webhook; **secret**", effect: "reload" }),
    teams: secretSchema("the workflow's URL").optional().register(docs, {
      description: "The URL of a Microsoft Teams workflow; **secret**",
      limits: "needs Debian 13 on the load balancers",
      effect: "reload",
    }),
    telegram: telegramSchema.optional(),
    pagerduty: secretSchema("the integration key").optional().register(docs, {
      description: "The integration key for PagerDuty's Events API v2; **secret**",
      effect: "reload",
    }),
    pushover: pushoverSchema.optional(),
    criticalOnly: listOf(
      z.enum(RECEIVER_NAMES).register(fieldDescriptions, { what: "a receiver", example: "pagerduty" }),
      "receivers",
      "[pagerduty]",
    )
      .optional()
      .register(docs, {
        description: "A list of the receivers that get no warnings, such as `[pagerduty]`",
        effect: "reload",
      }),
    heartbeat: secretSchema("the heartbeat's URL").optional().register(docs, {
      description: "A URL that is called every two minutes while alerts can be delivered; **secret**",
      effect: "reload",
    }),
  },
  { mayBeNone: true, hidden: true },
);

export type AlertReceivers = Decrypted<z.output<typeof alertsSchema>>;
export type EmailReceiver = NonNullable<AlertReceivers["email"]>;

export const monitoringSchema = section("a map of monitoring settings", "{ from: [203.0.113.9] }", {
  from: listOf(text("a network", "203.0.113.9"), "networks", '[203.0.113.9, "2001:db8:9::/64"]')
    .default([])
    .register(docs, {
      description:
        "A list of the networks that may read [HAProxy's metrics](monitor.md#use-your-own-prometheus). On existing hosts, open port 8404 yourself",
      effect: "handover",
    }),
  exposeServers: booleanSchema().default(false).register(docs, {
    description:
      "Lets `monitoring.from` [scrape every server](monitor.md#use-your-own-prometheus) through the load balancers",
    limits: "not on existing hosts",
    effect: "handover",
  }),
  alerts: alertsSchema.optional(),
}).prefault({});
