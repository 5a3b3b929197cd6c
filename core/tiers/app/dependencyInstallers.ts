import { quoteForShell } from "../../base/shell";

/** The package manager that installs a release's `dependencies`. */
export interface DependencyInstaller {
  /** The accepted values of `dependencies`. */
  filePattern: RegExp;
  exampleFile: string;
  /** The Debian packages that the installation needs. */
  packages: string[];
  /** A top-level folder of the release that the installation recreates, and that is therefore not uploaded. */
  recreatedFolder?: string;
  /** Returns the shell commands to run in the release's folder. */
  renderCommands: (file: string, index: URL | undefined) => string[];
}

/** Returns a shell command that sets a variable unless the group's `environment` or `secrets` define it. */
function exportDefault(name: string, value: string): string {
  return `[ -n "\${${name}-}" ] || export ${name}=${quoteForShell(value)}`;
}

const pip: DependencyInstaller = {
  filePattern: /\.txt$/,
  exampleFile: "requirements.txt",
  packages: ["python3-venv"],
  recreatedFolder: ".venv",
  renderCommands: (file, index) => [
    ...(index ? [exportDefault("PIP_INDEX_URL", index.href)] : []),
    ...(index?.protocol === "http:" ? [exportDefault("PIP_TRUSTED_HOST", index.host)] : []),
    // Debian's modules stay importable. --ignore-installed still puts every requirement into .venv, so that an apt
    // upgrade cannot change its version.
    "python3 -m venv --clear --system-site-packages .venv",
    ". .venv/bin/activate",
    `pip install --quiet --no-input --disable-pip-version-check --ignore-installed --requirement ${quoteForShell(file)}`,
  ],
};

const bundler: DependencyInstaller = {
  filePattern: /^Gemfile$/,
  exampleFile: "Gemfile",
  packages: ["build-essential", "libyaml-dev", "pkg-config", "ruby-dev"],
  renderCommands: (_, index) => [
    ...(index ? [exportDefault("BUNDLE_MIRROR__ALL", index.href)] : []),
    "bundle config set --local path vendor/bundle",
    'bundle config set --local without "${BUNDLE_WITHOUT-development:test}"',
    "bundle install --quiet",
  ],
};

const composer: DependencyInstaller = {
  filePattern: /^composer\.json$/,
  exampleFile: "composer.json",
  packages: ["composer", "unzip"],
  renderCommands: (_, index) => [
    // Composer's global settings must not outlast this build, but its download cache should.
    'export COMPOSER_HOME=/tmp/composer COMPOSER_CACHE_DIR="$HOME/composer"',
    ...(index?.protocol === "http:" ? ["composer config --global secure-http false"] : []),
    ...(index ? [`composer config --global repos.packagist composer ${quoteForShell(index.href)}`] : []),
    "composer install --no-dev --no-interaction --no-progress --optimize-autoloader",
  ],
};

/** The package managers by runtime. Java has none, because a jar or WAR file includes its libraries. */
export const DEPENDENCY_INSTALLERS: Readonly<Record<string, DependencyInstaller>> = {
  php: composer,
  python: pip,
  rails: bundler,
};
