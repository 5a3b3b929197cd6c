import { buildCachedFolder } from "./downloads.ts";

/**
 * Returns a folder with a package.json's dependencies, which is an npm registry when a web server has it at `url`. The
 * folder also has the project's package-lock.json.
 */
export function buildNpmRegistry(packageJson: string, url: string): Promise<string> {
  return buildCachedFolder(
    "npm",
    `cp "$1" package.json; npm install --package-lock-only --ignore-scripts --no-audit --silent
    node --input-type=commonjs - <<'END'
const fs = require("fs");
const lock = require("./package-lock.json");
const documents = {};
const downloads = new Map();
for (const [path, entry] of Object.entries(lock.packages)) {
  if (path === "" || entry.inBundle) continue;
  const { name = path.split("node_modules/").at(-1), version, integrity, os = ["linux"], cpu = [process.arch] } = entry;
  const tarball = name + "/-/" + name.split("/").at(-1) + "-" + version + ".tgz";
  // npm and Yarn take this host to mean the configured registry.
  entry.resolved = "https://registry.npmjs.org/" + tarball;
  if (os.includes("linux") && cpu.includes(process.arch)) downloads.set(name + "@" + version, tarball);
  fs.mkdirSync(name + "/-", { recursive: true });
  documents[name] ??= { name, versions: {}, time: {} };
  documents[name].time[version] = "2026-01-01T00:00:00Z";
  const versions = Object.keys(documents[name].time).sort(new Intl.Collator("en", { numeric: true }).compare);
  documents[name]["dist-tags"] = { latest: versions.at(-1) };
  documents[name].versions[version] = { ...entry, name, dist: { tarball: "${url}" + tarball, integrity } };
  fs.writeFileSync(name + "/index.html", JSON.stringify(documents[name]));
}
const packed = require("child_process").execFileSync("npm", ["pack", "--silent", ...downloads.keys()], { encoding: "utf8" });
[...downloads.values()].forEach((tarball, index) => fs.renameSync(packed.split("\\n")[index], tarball));
fs.writeFileSync("package-lock.json", JSON.stringify(lock));
END`,
    [packageJson],
  );
}
