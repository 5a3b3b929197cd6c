const DUMPS = "[^/]*[.]((my|pg|p)?sql|(pg)?dump|dmp)([.](gz|bz2|xz|zst|zip|7z|tar|tgz|bak|old))*";
const LOGS = "([^/]*[.]log|(php_)?errors?[._]?log)([.-][0-9][0-9-]*)?([.](gz|bz2|xz|zst|old))?";
const SQLITE_FILES = "[^/]*[.](sqlite[23]?|db3?|s3db)(-wal|-shm|-journal)?([.](gz|zip|bak|old))?";
const PACKAGE_MANAGER_FILES = [
  "(composer|package|package-lock|npm-shrinkwrap|bower)[.]json",
  "composer[.]phar",
  "composer/installed[.]json",
  "(composer|symfony|yarn|bun|deno|uv|poetry|pdm)[.]lockb?",
  "pnpm-(lock|workspace)[.]yaml",
  "(Gemfile|Pipfile)([.]lock)?",
  "requirements([-_.][^/]*)?[.]txt",
  "(pyproject|pylock)[.]toml",
];

/** Composer's logins. In other folders, the name usually belongs to translations. */
const COMPOSER_LOGINS = "^/auth[.]json$";

/**
 * Matches the URL path of a file that is never served from a document root that is the whole release. It is a PCRE
 * pattern without quotes, spaces or backslashes, so Apache and nginx take it as it is. Match it without regard to case.
 */
export const PRIVATE_FILE_PATTERN = `/(${[DUMPS, LOGS, SQLITE_FILES, ...PACKAGE_MANAGER_FILES].join("|")})$|${COMPOSER_LOGINS}`;
