import {
  booleanSchema,
  docs,
  multilineStringSchema,
  patternStringSchema,
  portSchema,
  secret,
  section,
  text,
  wholeNumber,
} from "../../base/fields.ts";

export const DEFAULT_KEEP_DAYS = 30;

const s3Schema = section(
  "a map that describes an S3 bucket",
  "{ endpoint: https://s3.example.com, bucket: acme-backups, … }",
  {
    endpoint: patternStringSchema(
      /^https?:\/\/[a-zA-Z\d][a-zA-Z\d.-]*(:\d{1,5})?\/?$/,
      "an HTTP or HTTPS URL without a path",
      "https://s3.example.com",
    ).register(docs, {
      description: "The URL of the [S3-compatible service](backups.md#back-up-to-s3)",
      limits: "not with `host` or `appendOnly`",
      effect: "reload",
    }),
    bucket: patternStringSchema(
      /^[a-z\d][a-z\d.-]{1,61}[a-z\d]$/,
      "a bucket name of 3 to 63 lowercase letters, digits, dots and hyphens",
      "acme-backups",
    ).register(docs, {
      description: "The bucket that contains `path`. It is created if it does not exist",
      effect: "reload",
    }),
    region: patternStringSchema(/^[\w-]+$/, "the name of a region", "eu-central-1")
      .optional()
      .register(docs, {
        description: "The region of the bucket",
        default: "queried from the service",
        effect: "reload",
      }),
    accessKeyId: patternStringSchema(/^[\w+/=.:@$-]+$/, "an access key ID", "AKIA…").register(docs, {
      description: "The ID of the access key",
      effect: "reload",
    }),
    secretAccessKey: secret("the secret access key, as a secret,").register(docs, {
      description: "The secret access key; **secret**",
      effect: "reload",
    }),
    caCertificate: multilineStringSchema("a CA certificate", "the certificate in PEM format")
      .optional()
      .register(docs, {
        description: "The certificate of the private CA that signed the endpoint's certificate, in PEM format",
        default: "Debian's public CAs",
        effect: "reload",
      }),
  },
  { hidden: true },
);

export const backupSchema = section(
  "a map that describes the backup destination, or `none`,",
  "{ host: backup.example.com, user: acme, path: /srv/backups/acme, … }",
  {
    host: text("the name or IPv4 address of the backup host", "backup.example.com").optional().register(docs, {
      description: "The backup host, which the servers reach over SSH",
      default: "none: `path` is in the bucket `s3`, or is a [mounted folder](backups.md#back-up-to-a-mounted-folder)",
      limits: "a host name or an IPv4 address",
      effect: "reload",
    }),
    port: portSchema(22)
      .default(22)
      .register(docs, { description: "The SSH port of the backup host", effect: "reload" }),
    user: text("the name of a user on the backup host", "acme").optional().register(docs, {
      description: "The SSH user on the backup host",
      default: "**required** with `host`",
      effect: "reload",
    }),
    hostKey: text("the backup host's public key", "ssh-ed25519 AAAA…").optional().register(docs, {
      description: "The public key of the backup host",
      default: "**required** with `host`",
      limits: "one line, as in `ssh_host_ed25519_key.pub`",
      effect: "reload",
    }),
    privateKey: secret("the private key for the backup host, as a secret,").optional().register(docs, {
      description: "The private SSH key that logs in to the backup host; **secret**",
      default: "**required** with `host`",
      limits: "no passphrase",
      effect: "reload",
    }),
    s3: s3Schema.optional(),
    path: text("the path of the backup repository", "/srv/backups/acme").register(docs, {
      description: "The folder of the restic repository. The repository is created if it does not exist",
      limits: "letters, digits and `_ . / -`",
      effect: "reload",
    }),
    password: secret("the password that encrypts backups, as a secret,").register(docs, {
      description: "The password that encrypts the repository; **secret**",
      limits: "one line of at least 20 characters",
      effect: "reload: [The old one keeps working](backups.md#rotate-the-backup-credentials)",
    }),
    appendOnly: booleanSchema().default(false).register(docs, {
      description:
        "Set `true` if the backup host runs rclone instead of SFTP, so that [servers cannot delete backups](backups.md#backups-that-an-intruder-cannot-delete)",
      effect: "reload",
    }),
    method: patternStringSchema(/^(dump|physical)$/, "a backup method (`physical` or `dump`)", "physical")
      .default("physical")
      .register(docs, {
        limits: "`physical` or `dump`",
        description: "[How the SQL databases are backed up](backups.md#choose-a-method)",
        effect: "reload",
      }),
    hour: wholeNumber("an hour of the day, UTC", 0, 23, 3)
      .default(3)
      .register(docs, { description: "The hour of the day (UTC) at which a backup is due", effect: "reload" }),
    everyHours: wholeNumber("a number of hours", 1, 24, 24).default(24).register(docs, {
      description: "Hours between backups, counted from `hour`",
      limits: "only 1, 2, 3, 4, 6, 8, 12 or 24",
      effect: "reload",
    }),
    testEveryDays: wholeNumber("a number of days", 0, 365, 7).default(7).register(docs, {
      description: "Days between [scheduled test restores](backups.md#test-a-backup). 0 turns them off",
      effect: "reload",
    }),
    keepDays: wholeNumber("a number of days", 1, 3650, DEFAULT_KEEP_DAYS)
      .optional()
      .register(docs, {
        description: "The retention period in days, counted back from the newest backup",
        default: `\`${DEFAULT_KEEP_DAYS}\``,
        limits: "not with `appendOnly`",
        effect: "reload: After a decrease, the next backup deletes older ones",
      }),
    logDays: wholeNumber("a number of days", 0, 14, 7).default(7).register(docs, {
      description:
        "The number of days for which [point-in-time recovery](backups.md#point-in-time-recovery) is possible. 0 turns off log archiving",
      effect: "restart: Only Galera, and only from or to 0. A lower value deletes logs",
    }),
  },
  { mayBeNone: true, hidden: true },
).optional();
