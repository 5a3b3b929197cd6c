import { docs, listOf, patternStringSchema, section } from "../../../base/fields.ts";

export const acmeSchema = section(
  "a map with `domains` and `email`",
  "{ domains: [www.example.com], email: ops@example.com }",
  {
    domains: listOf(
      patternStringSchema(
        /^([a-z0-9][a-z0-9-]{0,62}\.)+[a-z][a-z0-9-]{1,62}$/,
        "a lowercase DNS name without a wildcard",
        "www.example.com",
      ),
      "DNS names",
    ).register(docs, {
      description: "The DNS names of a certificate that the load balancers [order and renew](acme.md)",
      default: "**required** with `acme`",
      limits: "1 to 100 names; no wildcards",
      effect: "handover: The current certificate is served until the CA has issued a new one",
    }),
    email: patternStringSchema(/^\w[\w.+-]*@[\w-]+(\.[\w-]+)+$/, "an email address", "ops@example.com").register(docs, {
      description: "The contact address with which the ACME account is created",
      default: "**required** with `acme`",
      effect: "reload: An existing ACME account keeps its contact address",
    }),
    directory: patternStringSchema(
      /^https:\/\/[a-z0-9][a-z0-9.-]*(:\d+)?\/[\w./~%-]*$/,
      "the HTTPS URL of an ACME directory",
      "https://acme-staging-v02.api.letsencrypt.org/directory",
    )
      .default("https://acme-v02.api.letsencrypt.org/directory")
      .register(docs, {
        description: "The CA's ACME directory. Using it accepts the CA's terms of service",
        effect: "reload: The current certificate is served until the new CA has issued one",
      }),
  },
).optional();
