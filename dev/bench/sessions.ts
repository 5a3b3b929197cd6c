import { PhpSessionSite } from "../../test/machines/serving/harness/PhpSessionSite.ts";
import { describeBenchmarkEnvironment } from "./facts.ts";
import { computeMinMedianMax, formatMarkdownTable } from "./report.ts";

/*
 * Compares the response time of a PHP page whose session is in the database with that of the same page with PHP's files.
 * Usage, as root: npm run bench:sessions -- [ENGINE…]
 */

const ROUNDS = 5;
const REQUESTS = 200;

const PAGES = {
  "reads its session": '$_SESSION["visits"] ??= 1;',
  "changes its session": '$_SESSION["visits"] = ($_SESSION["visits"] ?? 0) + 1;',
  "changes it, and works for 20 ms": '$_SESSION["visits"] = ($_SESSION["visits"] ?? 0) + 1; usleep(20000);',
};

const CHOOSE_HANDLER = 'if ($_GET["store"] === "files") ini_set("session.save_handler", "files");';

const median = (figures: number[]): number => computeMinMedianMax(figures).median;

/** Returns the median milliseconds of a series of requests on one connection. */
async function measure(php: PhpSessionSite, page: number, store: string): Promise<number> {
  const url = php.getUrl(0, `/${page}.php?store=${store}&[1-${REQUESTS}]`);
  const output = await php.database.balancer.output(
    `curl -sSf --fail-early -b PHPSESSID=visitor -w '%{time_total}\\n' '${url}'`,
  );
  return median(output.split("\n").map(Number)) * 1000;
}

async function measureEngine(engine: string): Promise<string[][]> {
  const php = new PhpSessionSite(engine);
  try {
    await php.boot(1);
    const scripts = Object.values(PAGES).map(
      (code, page) => [`${page}.php`, `<?php ${CHOOSE_HANDLER} session_start(); ${code}`] as const,
    );
    await php.release("bench", { "index.php": "", ...Object.fromEntries(scripts) });
    const rows = [];
    for (const [page, name] of Object.keys(PAGES).entries()) {
      const [files, database]: [number[], number[]] = [[], []];
      for (let round = 0; round < ROUNDS; round++) {
        files.push(await measure(php, page, "files"));
        database.push(await measure(php, page, "database"));
      }
      const figures = [median(files), median(database), median(database) / median(files)];
      rows.push([engine, name, ...figures.map((figure) => figure.toFixed(2))]);
    }
    return rows;
  } finally {
    php.site.close();
  }
}

async function main(): Promise<void> {
  const engines = process.argv.slice(2);
  console.log(formatMarkdownTable(["", "value"], Object.entries(await describeBenchmarkEnvironment())), "\n");
  const rows = [];
  for (const engine of engines.length > 0 ? engines : ["galera", "postgresql"])
    rows.push(...(await measureEngine(engine)));
  console.log(formatMarkdownTable(["Engine", "The page", "Files (ms)", "Database (ms)", "Ratio"], rows));
}

main().catch((error: unknown) => {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
});
