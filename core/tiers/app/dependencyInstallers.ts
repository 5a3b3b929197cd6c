import { normalizeReleasePath } from "./options.ts";

/** The package manager that installs a release's `dependencies`. */
export interface DependencyInstaller {
  /** The accepted values of `dependencies`. */
  filePattern: RegExp;
  exampleFile: string;
  /** The Debian packages that the installation needs. */
  packages: string[];
  /** A top-level folder of the release that the installation recreates, and that is therefore not uploaded. */
  recreatedFolder?: string;
  /** Default variables for the application and all of its commands. */
  environment?: [name: string, value: string][];
  /** The function in install-dependencies.sh. */
  shellFunction: string;
}

const pip: DependencyInstaller = {
  filePattern: /\.txt$|^pyproject\.toml$/,
  exampleFile: "requirements.txt",
  packages: ["python3-venv"],
  recreatedFolder: ".venv",
  shellFunction: "install_dependencies_for_python",
};

const bundler: DependencyInstaller = {
  filePattern: /^Gemfile$/,
  exampleFile: "Gemfile",
  packages: ["build-essential", "libyaml-dev", "pkg-config", "ruby-dev"],
  shellFunction: "install_dependencies_for_ruby",
};

const composer: DependencyInstaller = {
  filePattern: /^composer\.json$/,
  exampleFile: "composer.json",
  packages: ["composer", "unzip"],
  shellFunction: "install_dependencies_for_php",
};

const npm: DependencyInstaller = {
  filePattern: /^package\.json$/,
  exampleFile: "package.json",
  packages: ["nodejs", "npm"],
  recreatedFolder: "node_modules",
  environment: [["NODE_ENV", "production"]],
  shellFunction: "install_dependencies_for_javascript",
};

/** The package managers by runtime. Java has none, because a jar or WAR file includes its libraries. */
export const DEPENDENCY_INSTALLERS: Readonly<Record<string, DependencyInstaller>> = {
  php: composer,
  python: pip,
  rails: bundler,
};

/** Returns the package manager for a group's `dependencies`: the runtime's own, or npm. */
export function findDependencyInstaller(group: {
  runtime?: string;
  dependencies?: string;
}): DependencyInstaller | undefined {
  const file = normalizeReleasePath(group.dependencies ?? "");
  return [DEPENDENCY_INSTALLERS[group.runtime ?? ""], npm].find((each) => each?.filePattern.test(file));
}
