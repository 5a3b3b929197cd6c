import "../harness/isolateEnvironment.ts";
import { parseArgs } from "node:util";
import { execOrThrow } from "../../clients/process/exec.ts";
import { REGISTRY_DATABASE_URL, RegistrySite } from "../../test/machines/containers/registrySite.ts";
import { APP_GROUP } from "../../test/machines/harness/apps.ts";
import { AppUnderTest, DEFAULT_HEALTH_CHECK } from "../../test/machines/harness/appUnderTest.ts";
import { assertDone } from "../../test/machines/harness/databases.ts";
import { describeBenchmarkEnvironment } from "./facts.ts";
import { computeMinMedianMax, formatMarkdownTable, formatMedianAndRange } from "./report.ts";

/*
 * Measures what a change in an image's last layer sends to a server, and compares the rate of a Rails image with that of
 * the same files as a folder release.
 * Usage, as root with wrk installed: npm run bench:containers -- [--runs N] [--seconds N]
 */

const ENVIRONMENT = { DATABASE_URL: REGISTRY_DATABASE_URL, WEB_CONCURRENCY: "0" };
/** Rails's health endpoint does the least work, so it shows the most overhead. */
const PATH = "/up";
const FOLDER_SERVER = 2;

const site = new RegistrySite({ environment: ENVIRONMENT });

/** All traffic into the server counts, including packet headers and health checks. */
async function measureDeployment(image: string): Promise<number> {
  const readBytes = async () => Number(await site.apps[0]!.output("awk '/eth0:/ { print $2 }' /proc/net/dev"));
  const before = await readBytes();
  console.error(await site.deploy(image));
  return (await readBytes()) - before;
}

async function deployAsFolder(): Promise<void> {
  const files = await site.apps[0]!.output(`cd /srv/app/images/$(basename $(readlink /srv/app/current))/root &&
    setpriv --reuid=www-data tar -cz --exclude=server.pid rails | base64`);
  await execOrThrow("sh", ["-c", "base64 -d | tar -xz"], { input: files, cwd: site.folder.path });
  const app = await AppUnderTest.boot(site.site, "rails", undefined, FOLDER_SERVER);
  app.stack = DEFAULT_HEALTH_CHECK;
  await site.prepareServer!(app.machine);
  const environment = { ...ENVIRONMENT, SECRET_KEY_BASE: "a key of the tests" };
  assertDone(
    await app.deploy({ command: "bin/rails server", environment, writable: ["log", "tmp"] }, {}, site.path("rails")),
  );
}

async function measureRate(address: string, seconds: number): Promise<number> {
  const wrk = ["wrk", "-t1", "-c8", `-d${seconds}`, "--timeout=30", `http://${address}:8080${PATH}`];
  const output = await execOrThrow("ip", ["netns", "exec", site.balancer.namespace, ...wrk]);
  const rate = Number(/Requests\/sec: +(\S+)/.exec(output)?.[1]);
  if (!rate || /Non-2xx|Socket errors/.test(output)) throw new Error(`Requests failed:\n${output}`);
  return rate;
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: { runs: { type: "string", default: "7" }, seconds: { type: "string", default: "10" } },
  });
  await site.boot();
  await site.publish("rails");
  const [whole, change] = [await measureDeployment("rails:v1"), await measureDeployment("rails:v2")];
  await deployAsFolder();
  const addresses = [site.target.servers[0]!.address, APP_GROUP[FOLDER_SERVER].internal];
  const rates: number[][] = [[], []];
  // The first round warms up.
  for (let run = 0; run <= Number(values.runs); run++)
    for (const [index, address] of addresses.entries()) {
      const rate = await measureRate(address, Number(values.seconds));
      if (run > 0) rates[index]!.push(rate);
    }
  const [image, folder] = rates as [number[], number[]];
  const format = (figures: number[], decimals: number) => formatMedianAndRange(computeMinMedianMax(figures), decimals);
  const ratios = image.map((rate, run) => rate / folder[run]!);
  const toKib = (bytes: number): string => (bytes / 1024).toFixed(0);
  console.log(formatMarkdownTable(["", "value"], Object.entries(await describeBenchmarkEnvironment())));
  console.log(
    formatMarkdownTable(
      ["", "measured", "compared with", "ratio"],
      [
        ["KiB received: last layer, whole image", toKib(change), toKib(whole), (change / whole).toFixed(4)],
        ["requests a second: image, folder", format(image, 0), format(folder, 0), format(ratios, 2)],
      ],
    ),
  );
}

main()
  .catch((error: unknown) => {
    console.error(error instanceof Error ? error.message : error);
    process.exitCode = 1;
  })
  .finally(() => site.close());
