import { z } from "zod";
import { defineStackKeyEffect, type StackKeyEffect } from "../../base/effect";
import {
  booleanSchema,
  docs,
  fieldDescriptions,
  patternStringSchema,
  portSchema,
  secret,
  text,
} from "../../base/fields";

// Alertmanager treats addresses as templates, so they must not contain braces.
const addressSchema = (example: string) =>
  patternStringSchema(/^[\w+'=-]+(\.[\w+'=-]+)*@[a-z\d-]+(\.[a-z\d-]+)*$/i, "an email address", example);

const emailSchema = z
  .strictObject({
    to: z
      .array(addressSchema("ops@acme.example"))
      .register(fieldDescriptions, { what: "a list of email addresses", example: "[ops@acme.example]" })
      .register(docs, { description: "A list of the addresses that receive [alerts](monitor.md#turn-on-alerts)" }),
    from: addressSchema("cluster@acme.example").register(docs, { description: "The sender's address" }),
    host: patternStringSchema(/^[a-z\d][a-z\d.-]*$/i, "a host name or IPv4 address", "smtp.acme.example").register(
      docs,
      {
        description: "The SMTP server",
      },
    ),
    port: portSchema(587).default(587).register(docs, { description: "The SMTP port. 465 uses implicit TLS" }),
    tls: booleanSchema().default(true).register(docs, {
      description: "Set `false` for a relay without STARTTLS",
      limits: "must be `true` with `user`",
    }),
    user: text("the SMTP user", "acme")
      .optional()
      .register(docs, { description: "The SMTP user", default: "no login" }),
    password: secret("the SMTP password, as a secret,", "{ secure: … }")
      .optional()
      .register(docs, { description: "The SMTP password; **secret**", default: "**required** with `user`" }),
  })
  .register(fieldDescriptions, {
    what: "a map of email settings",
    example: "{ to: [ops@acme.example], from: cluster@acme.example, host: smtp.acme.example }",
    hidden: true,
  });

const alertsSchema = z
  .strictObject({
    email: emailSchema.optional(),
    webhook: secret("the webhook's URL, as a secret,", "{ secure: … }").optional().register(docs, {
      description: "A URL that receives alerts in Alertmanager's JSON format; **secret**",
      default: "**required** without `email`",
    }),
    heartbeat: secret("the heartbeat's URL, as a secret,", "{ secure: … }").optional().register(docs, {
      description: "A URL that is called every minute or two while alerting works; **secret**",
    }),
  })
  .register(fieldDescriptions, {
    what: "a map of alert receivers",
    example: "{ webhook: { secure: … } }",
    hidden: true,
  });

export const MONITORING_SCHEMA_FIELDS = {
  exposeServers: booleanSchema().default(false).register(docs, {
    description:
      "Set `true` to let `monitoring.from` [scrape every server](monitor.md#use-your-own-prometheus) through the load balancers",
    limits: "not on existing hosts",
  }),
  alerts: alertsSchema.optional(),
};

const RECEIVER_CHANGE_EFFECT = defineStackKeyEffect(
  "reload",
  "Only Alertmanager restarts. Adding `alerts` installs the monitoring packages, and removing it deletes the stored metrics",
);

export const MONITORING_CHANGE_EFFECTS: Record<string, StackKeyEffect> = {
  "monitoring.exposeServers": defineStackKeyEffect(
    "handover",
    "HAProxy starts or stops forwarding requests to the node exporters, which are installed if necessary",
  ),
  ...Object.fromEntries(
    [...Object.keys(emailSchema.shape).map((key) => `email.${key}`), "webhook", "heartbeat"].map((key) => [
      `monitoring.alerts.${key}`,
      RECEIVER_CHANGE_EFFECT,
    ]),
  ),
};
