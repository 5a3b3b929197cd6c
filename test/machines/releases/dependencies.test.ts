import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { DEPENDENCY_INSTALLERS } from "../../../core/tiers/app/dependencyInstallers.ts";
import { buildAptArchive, buildWheelIndex } from "../../cloud/examples/downloads.ts";
import { AppUnderTest } from "../harness/appUnderTest.ts";
import { assertDone } from "../harness/databases.ts";
import { Site } from "../harness/site.ts";

const packageIndex = "http://127.0.0.1:8099/";
const WHEELS = join(import.meta.dirname, "..", "fixtures", "build-wheels.txt");

/** Boots an application server that serves its own folder /index as the package index. */
async function boot(t: TestContext, runtime: string, ...packages: string[]): Promise<AppUnderTest> {
  const archive = await buildAptArchive([...DEPENDENCY_INSTALLERS[runtime]!.packages, ...packages]);
  const site = Site.open();
  t.after(() => site.close());
  const app = await AppUnderTest.boot(site, runtime, archive);
  await app.machine.output("mkdir /index; systemd-run -q python3 -m http.server -b 127.0.0.1 -d /index 8099");
  return app;
}

test("pip installs requirements.txt for the build, the application and the workers", async (t) => {
  const app = await boot(t, "python");
  await app.machine.mount(await buildWheelIndex([WHEELS]), "/index");
  const keys = {
    dependencies: "requirements.txt",
    packageIndex,
    wsgi: "shop:create_app()",
    build: "python -c 'import bottle'",
    workers: { queue: "python -c 'import bottle, time; time.sleep(1000)'" },
  };
  const files = {
    "requirements.txt": readFileSync(WHEELS, "utf8"),
    "shop.py": `import bottle, gunicorn, pymysql
def create_app():
    bottle.route("<:path>")(lambda: f"{bottle.__version__} {gunicorn.__path__[0]}")
    return bottle.default_app()
`,
  };
  const expected = "0.13.4 /usr/lib/python3/dist-packages/gunicorn";
  assertDone(await app.deploy(keys, files));
  assert.equal(await app.request(), expected);
  const { stderr } = await app.deploy(keys, { ...files, "requirements.txt": "no-such-project\n" });
  assert.match(stderr, /the build failed.*No matching distribution found for no-such-project/s);
  assert.equal(await app.request(), expected);
});

test("Composer installs from `packageIndex` with or without a lock file, and `packages` adds a PHP extension", async (t) => {
  const app = await boot(t, "php", "php-bcmath");
  const library = {
    name: "example/greeting",
    version: "1.0.0",
    dist: { type: "zip", url: `${packageIndex}greeting.zip`, reference: "a".repeat(40) },
    autoload: { files: ["greeting.php"] },
  };
  await app.machine.output(`cd /index; echo '<?php const GREETING = "hello";' >greeting.php
    python3 -m zipfile -c greeting.zip greeting.php
    echo '${JSON.stringify({ packages: { [library.name]: { [library.version]: library } } })}' >packages.json`);
  const keys = { dependencies: "composer.json", packageIndex };
  const files = {
    "composer.json": JSON.stringify({ require: { [library.name]: "^1" } }),
    "index.php": '<?php require "vendor/autoload.php"; echo GREETING, " ", (int) extension_loaded("bcmath");',
  };
  assertDone(await app.deploy(keys, files));
  assert.equal(await app.request(), "hello 0");
  // A developer's lock file names the public download server. The emptied cache is that of a new server.
  const lock = await app.machine.output(`rm -r /srv/app/.ha-cluster-build/install-home/*
    sed 's#${packageIndex}#https://api.example.com/#' /srv/app/current/composer.lock`);
  assert.match(lock, /api\.example\.com/);
  assertDone(await app.deploy({ ...keys, packages: ["php-bcmath"] }, { ...files, "composer.lock": lock }));
  assert.equal(await app.request(), "hello 1");
  const { stderr } = await app.deploy({ ...keys, packages: ["php-no-such"] }, files);
  assert.match(stderr, /nothing was touched.*Unable to locate package php-no-such/s);
});

test("Bundler installs a Gemfile with a native extension, and Puma runs with or without a Gemfile entry", async (t) => {
  const app = await boot(t, "rails");
  await app.machine.output(`set -e; mkdir /index/gems /root/gem; cd /root/gem
    cp -r "$(dirname "$(gem which rack)")" lib
    echo 'require "mkmf"; create_makefile("native")' >extconf.rb
    printf '#include <ruby.h>\\nvoid Init_native(void) { rb_define_global_const("ANSWER", INT2FIX(42)); }' >native.c
    echo 'Gem::Specification.new("rack", "2.2.99") { |s| s.summary = s.author = "test"; s.files = Dir["**/*.{rb,c}"]; s.extensions = ["extconf.rb"] }' >rack.gemspec
    gem build -q -o /index/gems/rack-2.2.99.gem 2>&1
    # Debian 13 has no \`gem generate_index\`.
    cd /index; mkdir -p quick/Marshal.4.8; ruby -rrubygems/package -rzlib -e '
      spec = Gem::Package.new("gems/rack-2.2.99.gem").spec
      File.binwrite("quick/Marshal.4.8/#{spec.full_name}.gemspec.rz", Zlib.deflate(Marshal.dump(spec)))
      File.binwrite("specs.4.8.gz", Zlib.gzip(Marshal.dump([[spec.name, spec.version, "ruby"]])))
      File.binwrite("prerelease_specs.4.8.gz", Zlib.gzip(Marshal.dump([])))'`);
  const source = 'source "https://gems.example.com"\n';
  const returning = (text: string): string => `run ->(_) { [200, {}, ["${text}"]] }`;
  const files = { Gemfile: `${source}gem "rack"`, "config.ru": `require "native"\n${returning("#{ANSWER}")}` };
  const isProduction = 'test "$RAILS_ENV" = production';
  const commands = { build: isProduction, workers: { queue: `${isProduction} && sleep 1000` } };
  assertDone(await app.deploy({ dependencies: "Gemfile", packageIndex, ...commands }, files));
  assert.equal(await app.request(), "42");

  const withPuma = { Gemfile: `${source}gem "rack"\ngem "puma"`, "config.ru": returning("bundled") };
  assertDone(await app.deploy({ build: "bundle install --local" }, withPuma));
  assert.equal(await app.request(), "bundled");
});
