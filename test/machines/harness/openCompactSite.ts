import { buildCompactMirror, HOST_IMAGE } from "./compactMirror.ts";
import { DedicatedSite, GATEWAY } from "./dedicatedSite.ts";
import { findImage } from "./image.ts";

/** Returns a site whose hosts get nothing but a bare Debian 13 and a mirror. */
export async function openCompactSite(): Promise<DedicatedSite> {
  const archive = await buildCompactMirror();
  const site = new DedicatedSite(findImage(HOST_IMAGE));
  site.diskSize = "120G";
  site.serve("python3", "-m", "http.server", "--bind", GATEWAY.ipv4, "--directory", archive, "8010");
  site.extraFiles["/etc/apt/sources.list"] = `deb [trusted=yes] http://${GATEWAY.ipv4}:8010/ ./\n`;
  return site;
}
