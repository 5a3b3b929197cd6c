import type { FieldValidationError } from "../../../base/fields.ts";

/** php.ini directives by name. */
type PhpSettings = Readonly<Record<string, string | number | boolean>>;

export const PHP_INI_PATH = "/etc/app/php.ini";
/** The line of app.env that makes PHP read {@link PHP_INI_PATH}. The leading `:` keeps Debian's conf.d folder. */
export const PHP_INI_ENVIRONMENT = "PHP_INI_SCAN_DIR=:/etc/app\n";
const DEFAULT_UPLOAD_LIMIT = "64M";

const MIB = 1024 ** 2;
/** The part of a request body that is reserved for the form fields sent with an upload. */
const FORM_FIELDS_MIB = 8;

/** Restrictions that apply only to web requests, because they would break Composer and long migrations. */
const WEB_ONLY_DIRECTIVES = ["memory_limit", "disable_functions", "open_basedir", "allow_url_fopen"];
/** The paths that prepend.php needs. */
export const OPEN_BASEDIR_ADDITIONS =
  "/etc/app/prepend.php:/etc/app-database-ca.pem:/etc/app-database-password:/var/lib/php/sessions";
const SIZE_DIRECTIVES = ["upload_max_filesize", "post_max_size", "memory_limit"];

/** Validates one directive. runtime-php.sh checks that the directive exists, which depends on the extensions. */
export function checkPhpSetting(name: string, value: unknown): FieldValidationError | undefined {
  if (!/^[A-Za-z][\w.]*$/.test(name))
    return { cause: "is not the name of a php.ini directive", hint: "write for example `upload_max_filesize`" };
  if (/^(zend_)?extension$/.test(name))
    return { cause: "cannot load an extension", hint: "add its Debian package to `packages`, for example php-gd" };
  if (/[\p{Cc}\p{Zl}\p{Zp}]/u.test(String(value)))
    return { cause: "contains a line break or another control character", hint: "write the value on one line" };
  if (SIZE_DIRECTIVES.includes(name) && !/^(-1|0|[1-9]\d*[KMG]?)$/i.test(String(value)))
    return { cause: "is not a size that PHP accepts", hint: "write a whole number and K, M or G, for example `128M`" };
  return undefined;
}

/** Converts a php.ini size to bytes. PHP treats 0 and -1 as unlimited. */
function parseSize(size: PhpSettings[string]): number {
  const text = String(size).toUpperCase();
  const bytes = parseInt(text) * 1024 ** ("KMG".indexOf(text.slice(-1)) + 1);
  return bytes > 0 ? bytes : Infinity;
}

/** Returns `post_max_size` in bytes, or Infinity. The default is the upload limit plus {@link FORM_FIELDS_MIB}. */
export function computePostLimit(settings: PhpSettings): number {
  const { post_max_size: post, upload_max_filesize: upload = DEFAULT_UPLOAD_LIMIT } = settings;
  return post === undefined ? (Math.ceil(parseSize(upload) / MIB) + FORM_FIELDS_MIB) * MIB : parseSize(post);
}

/** Renders the directives that both php-fpm and PHP commands read. */
export function renderPhpIni(settings: PhpSettings): string {
  const lines = Object.entries(settings)
    .filter(([name]) => !WEB_ONLY_DIRECTIVES.includes(name))
    .map(([name, value]) => `${name} = ${quoteIniValue(value)}\n`);
  return `[PHP]\n${lines.sort().join("")}`;
}

/** Renders the default upload limits and the web-only directives, for php-fpm's pool. */
export function renderPoolSettings(settings: PhpSettings): string {
  const postLimit = computePostLimit(settings);
  const defaults = {
    upload_max_filesize: DEFAULT_UPLOAD_LIMIT,
    post_max_size: postLimit === Infinity ? 0 : `${postLimit / MIB}M`,
  };
  const folders = settings["open_basedir"];
  const extended = { ...settings, ...(folders && { open_basedir: `${OPEN_BASEDIR_ADDITIONS}:${folders}` }) };
  return [
    ...Object.entries(defaults).filter(([name]) => !(name in settings)),
    ...Object.entries(extended).filter(([name]) => WEB_ONLY_DIRECTIVES.includes(name)),
  ]
    .map(([name, value]) => `php_value[${name}] = ${quoteIniValue(value)}\n`)
    .sort()
    .join("");
}

/** Quotes a value, except for booleans and error levels such as `E_ALL & ~E_NOTICE`. PHP still expands `${VARIABLE}`. */
function quoteIniValue(value: PhpSettings[string]): string {
  const text = String(value);
  const isBoolean = /^(on|off|true|false|yes|no)$/i.test(text);
  const isErrorLevel = /\bE_[A-Z]/.test(text) && /^(\bE_[A-Z_]+\b|[\d &|^~!()-])+$/.test(text);
  return isBoolean || isErrorLevel ? text : `"${text.replaceAll(/["\\]|\$(?!\{\w+\})/g, "\\$&")}"`;
}
