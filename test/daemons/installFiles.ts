import { execFileSync, type ExecFileSyncOptionsWithStringEncoding } from "node:child_process";
import { basename } from "node:path";
import { renderVrrpPassword } from "../../core/tiers/balancer/render/keepalived.ts";
import type { ConfigFile } from "../../core/base/file.ts";
import { readScripts } from "../machines/harness/bundles.ts";
import { OverlayRoot } from "./harness/overlayRoot.ts";

/** Creates an overlay of a root file system, with the rendered files and the scripts and secrets they refer to. */
export function installFiles(files: readonly ConfigFile[], lower: string): OverlayRoot {
  const tree = new OverlayRoot(lower);
  for (const [name, text] of Object.entries({ ...readScripts("load-balancer"), ...readScripts("app-server") }))
    tree.write(`/opt/ha-cluster/${name}`, text, 0o755);
  tree.write("/etc/keepalived/password.conf", renderVrrpPassword("password"), 0o600);
  const certificates = files.flatMap(({ text }) => text.match(/\/etc\/haproxy\/certs\/\w+\.pem/g) ?? []);
  for (const path of new Set(certificates)) tree.write(path, createSelfSignedPem(basename(path, ".pem")), 0o600);
  for (const path of files.flatMap(({ text }) => text.match(/\/var\/lib\/ha-cluster\/acme\/\S+/g) ?? []))
    tree.write(path, "");
  tree.write("/var/lib/ha-cluster/haproxy-servers", "1\n");
  tree.write("/run/ha-cluster/checks", ""); // a push creates this directory before it validates keepalived.conf
  for (const { path, text } of files) tree.write(path, text);
  return tree;
}

export function createSelfSignedPem(name: string): string {
  const key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", "-"];
  const options: ExecFileSyncOptionsWithStringEncoding = { stdio: ["ignore", "pipe", "ignore"], encoding: "utf8" };
  return execFileSync("openssl", ["req", "-x509", ...key, "-subj", `/CN=${name}.example.com`], options);
}
