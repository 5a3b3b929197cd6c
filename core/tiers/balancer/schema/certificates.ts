import {
  docs,
  listOf,
  mapOf,
  multilineStringSchema,
  patternStringSchema,
  secret,
  section,
} from "../../../base/fields.ts";

const acmeSchema = section(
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
      description:
        "The DNS names of a certificate that the load balancers [order and renew](load-balancing.md#automatic-certificates)",
      default: "**required** with `acme`",
      limits: "1 to 100 names; no wildcards",
      effect: "handover",
    }),
    email: patternStringSchema(/^\w[\w.+-]*@[\w-]+(\.[\w-]+)+$/, "an email address", "ops@example.com").register(docs, {
      description: "The contact address with which the ACME account is created",
      default: "**required** with `acme`",
      effect: "reload: An existing account keeps its address",
    }),
    directory: patternStringSchema(
      /^https:\/\/[a-z0-9][a-z0-9.-]*(:\d+)?\/[\w./~%-]*$/,
      "the HTTPS URL of an ACME directory",
      "https://acme-staging-v02.api.letsencrypt.org/directory",
    )
      .default("https://acme-v02.api.letsencrypt.org/directory")
      .register(docs, {
        description: "The CA's ACME directory",
        effect: "reload",
      }),
  },
).optional();

export const certificatesSchema = mapOf(
  section(
    "a map with `certificate` and `privateKey` (or with `acme`)",
    "{ certificate: …, privateKey: { secure: … } }",
    {
      certificate: multilineStringSchema(
        "a certificate in PEM form",
        "`|` and the PEM text, indented, on the lines below",
      )
        .optional()
        .register(docs, {
          default: "**required** without `acme`",
          description: "The server certificate in PEM format, followed by its issuers, without the private key",
          limits:
            "currently valid for server authentication; has a DNS name; RSA with at least 2048 bits, or ECDSA P-256 or P-384; no SHA-1",
          effect: "handover",
        }),
      privateKey: secret("the certificate's private key (a secret)").optional().register(docs, {
        default: "**required** without `acme`",
        description: "The private key in PEM format; **secret**",
        limits: "matches the certificate; no passphrase",
        effect: "handover",
      }),
      acme: acmeSchema,
    },
    { hidden: true },
  ),
  "a map of certificates by name",
  "{ www: { certificate: …, privateKey: { secure: … } } }",
  { hidden: true },
).default({});
