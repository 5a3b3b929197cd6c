/** A Glance image's name, and the properties that may name its operating system. */
export interface ImageLabels {
  name: string | null;
  os_distro?: string;
  os_version?: string;
  image_source?: string;
}

const RELEASES_BY_CODENAME = { bullseye: 11, bookworm: 12, trixie: 13, forky: 14 };

/** Returns the major version of a Debian image. Many providers set no properties, so its name counts too. */
export function detectDebianRelease({
  name,
  os_distro = "",
  os_version = "",
  image_source = "",
}: ImageLabels): number | undefined {
  return parseRelease(`${os_distro} ${os_version}`) ?? parseRelease(name ?? "") ?? parseRelease(image_source);
}

function parseRelease(text: string): number | undefined {
  const version = /debian(?:[\W_]|gnu|linux)*(1\d)(?!\d)/i.exec(text)?.[1];
  if (version !== undefined) return Number(version);
  return Object.entries(RELEASES_BY_CODENAME).find(([codename]) => text.toLowerCase().includes(codename))?.[1];
}
