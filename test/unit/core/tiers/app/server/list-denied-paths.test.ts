import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { temporaryFolder } from "../../../../../support/folder.ts";
import { writeRelease } from "../../../../../support/sampleReleases.ts";

const SCRIPT = join(import.meta.dirname, "../../../../../../core/tiers/app/server/list-denied-paths.py");

const folder = temporaryFolder();
after(() => folder.remove());
const site = join(folder.path, "site");

const listDenied = (): string[] =>
  (JSON.parse(execFileSync(SCRIPT, ["json", site], { encoding: "utf8" })) as string[]).sort();

/** Gives each .htaccess file a folder of its own, and returns those that close it. */
function listClosing(texts: string[]): string[] {
  const files = texts.flatMap((text, index): [string, string][] => [
    [`${index}/.htaccess`, text],
    [`${index}/index.html`, ""],
  ]);
  writeRelease(site, { "index.html": "", ...Object.fromEntries(files) });
  const denied = listDenied();
  return texts.filter((_, index) => denied.includes(`/${index}/`));
}

test("the common ways to close a folder are recognized", () => {
  const texts = [
    "\uFEFF  require  ALL denied\r\n",
    "Order Deny,Allow\nDeny from all\nAllow from 192.0.2.1",
    "order allow,deny",
    "<IfModule !mod_authz_core.c>\nDeny from all\n</IfModule>",
    'AuthType Basic\nAuthName "Ann\'s"\n<Limit GET POST>\nRequire valid-user\n</Limit>',
    "Require ip 192.0.2.0/24",
    "Require valid-user\nDeny from all\nAllow from 192.0.2.1\nSatisfy Any",
    "<RequireAll>\nRequire all granted\nRequire group staff\n</RequireAll>",
    '<Files "*">\nRequire all denied\n</Files>',
    "RewriteEngine On\nRewriteRule ^ - [F,L]",
    "RewriteCond %{REMOTE_ADDR} !^192\\.0\\.2\\.1$\nRewriteRule .* - [R=404]",
    "RedirectMatch 403 ^/11/",
  ];
  assert.deepEqual(listClosing(texts), texts);
});

test("rules that keep out only some visitors, methods or files leave a folder open", () => {
  const texts = [
    "# Require all denied\nOptions -Indexes",
    "Order Allow,Deny\nAllow from all\nDeny from 192.0.2.1",
    "<RequireAll>\nRequire all granted\nRequire not ip 192.0.2.1\n</RequireAll>",
    "<LimitExcept GET HEAD>\nRequire all denied\n</LimitExcept>",
    '<FilesMatch "(^#.*#|\\.(bak|conf)|~)$">\n<IfModule mod_authz_core.c>\nRequire all denied\n</IfModule>\n</FilesMatch>',
    "RewriteCond %{HTTP_REFERER} !example\\.com\nRewriteRule .* - [F]",
    "RewriteCond %{REQUEST_FILENAME} !-f\nRewriteRule . /index.html [L]",
    "RewriteRule \\.html$ - [L]\nRewriteRule ^ - [F]",
  ];
  assert.deepEqual(listClosing(texts), []);
});

test("rules reach into subfolders and through links, and a subfolder can open again", () => {
  const paths = ["index.html", "a/notes.bak", "drafts/a.html", "old/a.html", "closed/a.txt", "closed/open/b.txt"];
  writeRelease(site, {
    ...Object.fromEntries(paths.map((path) => [path, ""])),
    ".htaccess": '<Files ~ "\\.bak$">\nDeny from all\n</Files>\nRewriteRule ^drafts/ - [F]\nRedirect gone /old',
    "closed/.htaccess": "Require all denied",
    "closed/open/.htaccess": "Require all granted",
  });
  symlinkSync("closed", join(site, "link"));
  symlinkSync("..", join(site, "a/loop"));
  assert.deepEqual(listDenied(), ["/a/notes.bak", "/closed/a.txt", "/drafts/", "/link/a.txt", "/old/"]);
});
