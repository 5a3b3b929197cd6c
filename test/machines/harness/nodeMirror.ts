import { dirname, join } from "node:path";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { buildCachedFolder } from "../../cloud/examples/downloads.ts";
import type { Machine } from "./machine.ts";

/** The two LTS releases in the mirror: conda-forge's build, and the one that runs the tests. */
export const NODE_VERSIONS = { older: "v22.22.3", newer: process.version };

export const NODE_MIRROR = "http://127.0.0.1:8098/dist";
/** The same mirror, before the newer version became an LTS release. */
export const EARLIER_NODE_MIRROR = "http://127.0.0.1:8098/earlier";

function buildNodeMirror(): Promise<string> {
  const { older, newer } = NODE_VERSIONS;
  const platform = `linux-${process.arch}`;
  const renderIndex = (lts: string | false): string =>
    JSON.stringify([
      { version: newer, lts, files: [platform] },
      { version: older, lts: "Jod", files: [platform] },
    ]);
  return buildCachedFolder(
    "node",
    `pack() {
      name=node-$1-${platform}
      mkdir -p "$name"/{bin,lib/node_modules} dist/"$1" earlier
      cp "$2/bin/node" "$name/bin"
      cp -a "$2/lib/node_modules/npm" "$name/lib/node_modules"
      for tool in npm npx; do ln -s ../lib/node_modules/npm/bin/$tool-cli.js "$name/bin/$tool"; done
      ldd "$2/bin/node" | awk -v own="$PWD" 'index($3, own) == 1 { print $3 }' | xargs -r cp -t "$name/lib"
      tar -c "$name" | gzip -1 >"dist/$1/$name.tar.gz"
      rm -r "$name"
      (cd "dist/$1" && sha256sum "$name.tar.gz" >SHASUMS256.txt)
      ln -s "../dist/$1" earlier
    }
    "$("$1")" create --quiet --yes --prefix "$PWD/conda" -c conda-forge nodejs=${older.slice(1)}
    pack ${older} "$PWD/conda"
    pack ${newer} '${dirname(dirname(process.execPath))}'
    rm -r conda
    echo '${renderIndex("Newer")}' >dist/index.json
    echo '${renderIndex(false)}' >earlier/index.json`,
    [join(ROOT, "test/support/vendor-packages/micromamba.sh")],
  );
}

/** Serves real Node.js builds on the machine's loopback address, in the layout of nodejs.org/dist. */
export async function serveNodeMirror(machine: Machine): Promise<void> {
  await machine.mount(await buildNodeMirror(), "/node-mirror");
  await startNodeMirror(machine);
}

/** Starts the unit node-mirror again, after a test has stopped it. */
export async function startNodeMirror(machine: Machine, folder = "/node-mirror"): Promise<void> {
  await machine.output(`systemd-run -q --unit node-mirror python3 -m http.server -b 127.0.0.1 -d ${folder} 8098
    curl -fsS --retry 60 --retry-delay 1 --retry-connrefused -o /dev/null ${NODE_MIRROR}/index.json 2>&1`);
}
