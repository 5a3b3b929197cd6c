import { z } from "zod";
import {
  booleanSchema,
  docs,
  fieldDescriptions,
  listOf,
  mapOf,
  multilineStringSchema,
  patternStringSchema,
  portSchema,
  section,
  text,
} from "../../base/fields.ts";

const BUILD_EFFECT = "restart: As a new release; with `deployKeys`, at the next `deploy`";
const JOB_EFFECT = "reload: Removing a job stops its run";

const pythonCallableSchema = (example: string) =>
  patternStringSchema(
    /^(?!.*\.py(:|$))[A-Za-z_]\w*(\.\w+)*(:[A-Za-z_]\w*(\(\))?)?$/,
    "a Python module name without `.py`, optionally followed by `:NAME` or `:FACTORY()`",
    example,
  );

const mirrorUrlSchema = (example: string) =>
  patternStringSchema(
    /^https?:\/\/[\w.:[\]-]+(\/[\w./%~+@-]*)?$/,
    "an HTTP or HTTPS URL without credentials (those belong in `secrets`)",
    example,
  );

/** The optional keys of an application group that pass from the stack file into the plan under the same name. */
export const appOptionsSchema = z.object({
  deployKeys: mapOf(
    multilineStringSchema("a public SSH key", "the line of `~/.ssh/id_ed25519.pub`"),
    "a map of public keys by name",
    "{ ci: ssh-ed25519 AAAA… }",
  )
    .optional()
    .register(docs, {
      description: "A public SSH key that may [deploy without Pulumi](deploy.md#deploy-keys)",
      limits: "one line, as in `id_ed25519.pub`; not with `release` or `hosts`",
      effect: "reload: Removing one disconnects all deploy keys",
    }),
  exclude: listOf(text("a pattern in the syntax of .gitignore", ".env"), "patterns", '[.env, /tests, "*.log"]')
    .optional()
    .register(docs, {
      description:
        "A list of files to [leave out of the release](deploy.md#leave-files-out), in the syntax of `.gitignore`",
      limits: "the release must be a folder",
      effect: "restart",
    }),
  include: listOf(text("a pattern in the syntax of .gitignore", "/dist"), "patterns", "[/vendor, /public/build]")
    .optional()
    .register(docs, {
      description:
        "A list of files to [deploy although git ignores them](deploy.md#leave-files-out), in the syntax of `.gitignore`",
      limits: "the release must be a folder; `exclude` takes precedence",
      effect: "nothing",
    }),
  // apt-get would read a trailing hyphen as a request to remove the package.
  packages: listOf(
    patternStringSchema(/^[a-z0-9][a-z0-9+.-]*[a-z0-9+]$/, "the name of a Debian package", "php-gd"),
    "Debian packages",
    "[php-gd, php-intl]",
  )
    .optional()
    .register(docs, {
      description: "A list of additional Debian packages to install, such as PHP extensions",
      effect: "restart: Removed packages stay installed",
    }),
  dependencies: text("the path of a dependency file", "requirements.txt").optional().register(docs, {
    description:
      "The file in the release from which the build [installs dependencies](runtimes.md#dependencies-and-builds)",
    default: "none: nothing is installed",
    limits:
      "a pip requirements file (`*.txt`), `pyproject.toml`, `Gemfile` or `composer.json`, matching `runtime`, or `package.json`; not for Java; needs `release`",
    effect: BUILD_EFFECT,
  }),
  packageIndex: mirrorUrlSchema("https://pypi.example.com/simple").optional().register(docs, {
    description: "The URL of the package index for `dependencies`",
    default: "PyPI, RubyGems.org, Packagist or npm",
    limits: "no credentials; needs `dependencies`",
    effect: "nothing",
  }),
  nodeMirror: mirrorUrlSchema("https://mirror.example.com/nodejs").optional().register(docs, {
    description: "The URL from which a build [downloads Node.js](runtimes.md#nodejs)",
    default: "`https://nodejs.org/dist`",
    limits: "no credentials; needs `runtime: node` or `dependencies: package.json`",
    effect: "nothing",
  }),
  build: text("a command", "python manage.py collectstatic --noinput").optional().register(docs, {
    description:
      "A [build command](runtimes.md#dependencies-and-builds), which runs after `dependencies` and before `migrate`",
    limits: "one line; needs `release`",
    effect: BUILD_EFFECT,
  }),
  buildOnEachServer: booleanSchema().optional().register(docs, {
    description: "Set `true` if each server must build a release for itself, instead of copying the group's build",
    default: "`false`",
    limits: "needs `dependencies` or `build`",
    effect: "nothing",
  }),
  wsgi: pythonCallableSchema("mysite.wsgi").optional().register(docs, {
    description:
      "The WSGI application, as `MODULE`, `MODULE:NAME` or `MODULE:FACTORY()`. `NAME` defaults to `application`",
    default: "`wsgi:application`",
    limits: "Python only; needs `release`",
    effect: "restart",
  }),
  asgi: pythonCallableSchema("main:app").optional().register(docs, {
    description: "An ASGI application to run under Uvicorn, written like `wsgi`",
    limits: "Python only; needs `release`",
    effect: "restart",
  }),
  jar: text("the path of a jar file in the release", "shop.jar").optional().register(docs, {
    description: "An executable jar in the release, to run instead of Tomcat",
    default: "the release itself, if it is a `.jar` file",
    limits: "Java only; needs `release`",
    effect: "restart",
  }),
  command: text("a command", "node server.js").optional().register(docs, {
    description: "A shell command that starts a server on `0.0.0.0:$PORT`, to run instead of the runtime's server",
    limits: "one line; not for PHP; needs `release`",
    effect: "restart",
  }),
  writable: listOf(text("the path of a folder in the release", "tmp"), "folders", "[tmp, log]")
    .optional()
    .register(docs, {
      description: "A list of folders in the release that the application [may write to](runtimes.md#writable-folders)",
      limits: "not inside a `shared` folder",
      effect: "reload: Images and PHP restart. A removed folder is read-only from the next release",
    }),
  disposable: listOf(text("the path of a folder in the release", "storage/app"), "folders").optional().register(docs, {
    description: "A list of folders [whose files may be lost](runtimes.md#uploads)",
    limits: "not inside a `shared` folder",
    effect: "reload",
  }),
  rotateLogs: booleanSchema().optional().register(docs, {
    description: "Set `false` to stop [rotating the logs](runtimes.md#writable-folders) in `writable` folders",
    default: "`true`",
    effect: "reload",
  }),
  static: mapOf(
    text("the path of a folder in the release", "static"),
    "a map of folders by URL path",
    "{ /static: static }",
  )
    .optional()
    .register(docs, {
      description:
        "A folder in the release whose [files nginx serves](runtimes.md#static-and-protected-files). The last `<name>` is the URL path",
      limits: "not for PHP, where Apache serves static files",
      effect: "restart",
    }),
  assets: listOf(text("the path of a folder in the release", "public/build"), "folders").optional().register(docs, {
    description: "A list of folders whose files [stay available across releases](deploy.md#assets-during-a-rollout)",
    default: "the folders in `static`",
    limits: "not inside a `shared` or `writable` folder",
    effect: "reload: Images restart",
  }),
  documentRoot: text("the path of a folder in the release", "public_html").optional().register(docs, {
    description: "The folder that the web server serves, or `.` for the whole release",
    default: "[detected](php.md) for PHP; `.` for a static site",
    limits: "PHP and static sites only",
    effect: "restart",
  }),
  smtp: section("a map that describes the relay", "{ host: smtp.example.com, from: shop@example.com }", {
    host: patternStringSchema(
      /^([\w.-]+|[\da-f]*:[\da-f]*:[\da-f:]*)$/,
      "a host name or IP address without a port",
      "smtp.example.com",
    ).register(docs, {
      description: "The SMTP relay for [PHP's `mail()`](php.md#send-mail)",
      limits: "PHP only",
      effect: "restart: Only when you add or remove `smtp`",
    }),
    port: portSchema(587).optional().register(docs, {
      description: "The relay's port. Port 465 uses TLS from the start, and the others use STARTTLS",
      default: "`587`",
      effect: "reload",
    }),
    from: patternStringSchema(/^[\w.+=-]+@[\w.-]+$/, "a mail address", "shop@example.com").register(docs, {
      description: "The sender's address, unless the application sets one",
      effect: "reload",
    }),
    user: text("a user name", "shop").optional().register(docs, {
      description: "The login at the relay",
      default: "none: no authentication",
      limits: "needs TLS, and `SMTP_PASSWORD` in the group's `secrets`",
      effect: "reload",
    }),
    tls: booleanSchema()
      .optional()
      .register(docs, { description: "Set `false` for a relay without TLS", default: "`true`", effect: "reload" }),
  }).optional(),
  registry: section("a map that describes the login", "{ host: ghcr.io, user: acme }", {
    host: patternStringSchema(/^[a-z0-9.-]+(:\d+)?$/, "a host name, optionally with a port", "ghcr.io").register(docs, {
      description: "The [registry](containers.md) that the login is for",
      limits: "containers only",
      effect: "reload",
    }),
    user: patternStringSchema(/^[\w.@$+|=-]+$/, "a user name", "acme").register(docs, {
      description: "The login at the registry",
      limits: "needs `REGISTRY_PASSWORD` in the group's `secrets`",
      effect: "reload",
    }),
  }).optional(),
  database: text("the name of a database, or `none`", "blog").optional().register(docs, {
    description: "The group's [own database](database-settings.md#give-a-group-its-own-database), or `none`",
    default: "`app`; `none` for a static site",
    limits: "at most 32 lowercase letters, digits and underscores; not with `hosts`",
    effect: "restart: Refused with `readsPasswordFile`",
  }),
  connectionUrls: booleanSchema().optional().register(docs, {
    description: "Set `true` to give the application `DATABASE_URL`, and `REDIS_URL` if it `uses` Redis",
    default: "`true` if the group names its `database`, otherwise `false`",
    limits: "not with `hosts` or `readsPasswordFile`",
    effect: "restart",
  }),
  phpSettings: mapOf(
    z
      .union([z.string(), z.number(), z.boolean()])
      .register(fieldDescriptions, { what: "the value of a php.ini directive", example: "256M" }),
    "a map of php.ini directives",
    "{ memory_limit: 256M }",
  )
    .optional()
    .register(docs, { description: "A [php.ini directive](php.md)", limits: "PHP only", effect: "restart" }),
  jobs: mapOf(
    section("a job", '{ schedule: "@daily", command: bin/cleanup }', {
      schedule: text("a cron schedule", '"*/5 * * * *"').register(docs, {
        description: "When the [scheduled job](jobs.md) runs, in cron syntax and UTC",
        effect: JOB_EFFECT,
      }),
      command: text("a command", "php artisan schedule:run").register(docs, {
        description: "The job's shell command, which runs on one server of the group",
        limits: "one line; needs `release`",
        effect: JOB_EFFECT,
      }),
    }),
    "a map of scheduled jobs by name",
    '{ cleanup: { schedule: "@daily", command: bin/cleanup } }',
  ).optional(),
});

export type AppOptions = z.infer<typeof appOptionsSchema>;

export const APP_OPTION_KEYS = appOptionsSchema.keyof().options;

export function pickAppOptions(group: AppOptions): AppOptions {
  return Object.fromEntries(APP_OPTION_KEYS.filter((key) => group[key] !== undefined).map((key) => [key, group[key]]));
}

/** Whether a release is built before it is activated. */
export function hasBuildStep({ dependencies, build }: Pick<AppOptions, "dependencies" | "build">): boolean {
  return dependencies !== undefined || build !== undefined;
}

/** Removes a leading `./` and trailing slashes from a path inside the release. */
export function normalizeReleasePath(path: string): string {
  return path.replace(/^\.\/|\/+$/g, "");
}
