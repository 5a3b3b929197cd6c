import type { Problem } from "../problems";
import { type Draft, isGiven, sortedEntries } from "../schema/draft";
import { quote } from "../schema/messages";
import { checkKey, checkLogin } from "./login";

const SHORTEST_PASSWORD = 20;
const HOURS = [1, 2, 3, 4, 6, 8, 12, 24];

const OF_HOST = {
  host: "the name or IPv4 address of the host that keeps backups",
  user: "the name of a user there",
  hostKey: "that host's public key, `ssh-ed25519 AAAA…`",
  privateKey: "the key that logs in there: `pulumi config set --secret --path ha-cluster:backup.privateKey <key`",
};

export function* checkBackup(draft: Draft): Generator<Problem> {
  const { backup, stores } = draft;
  for (const [name, keys] of "backup" in draft ? [] : sortedEntries(stores))
    if (keys && "backup" in keys && keys.backup === true)
      yield {
        path: `stores.${name}.backup`,
        cause: "asks for backups, and the file does not say where they go",
        mend: "write `ha-cluster:backup` as docs/backups.md has it, or remove this",
      };
  if (!backup) return;
  const { host, path, password, everyHours } = backup;
  yield* checkWay(backup);
  yield* checkLogin("backup", backup, "write the user as whom databases log in there; it needs no sudo");
  yield* checkKey(["backup", "privateKey"], backup.privateKey);
  if (host?.includes(":"))
    yield {
      path: "backup.host",
      cause: `${quote(host)} has a colon, but databases speak IPv4 alone`,
      mend: "write its IPv4 address or its name, and a port as `backup.port`",
    };
  // It goes through the shell of that host.
  if (path !== undefined && !/^[\w/][\w./-]*$/.test(path))
    yield {
      path: "backup.path",
      cause: `${quote(path)} has something else than letters, digits, and \`_ . / -\`, or begins with a dot or a hyphen`,
      mend: "write for example /srv/backups/acme, or backups/acme for a folder in the home of `backup.user`",
    };
  if (typeof password === "string" && (password.trim().length < SHORTEST_PASSWORD || password.trim().includes("\n")))
    yield {
      path: "backup.password",
      cause: `is not one line of ${SHORTEST_PASSWORD} characters or more; whoever gets the backups can try passwords for ever`,
      mend: "`openssl rand -base64 24 | tee PASSWORD | pulumi config set --secret --path ha-cluster:backup.password`, and keep PASSWORD elsewhere too",
    };
  if (everyHours !== undefined && !HOURS.includes(everyHours))
    yield {
      path: "backup.everyHours",
      cause: `${everyHours} does not divide a day`,
      mend: `write one of ${HOURS.join(", ")}`,
    };
  if (backup.appendOnly === true && backup.keepDays !== undefined)
    yield {
      path: "backup.keepDays",
      cause: "means nothing with `appendOnly`: servers can't remove a backup then",
      mend: 'remove it, and have that host do so: docs/backups.md, "Backups that an intruder cannot delete"',
    };
}

/** By SSH, with all that this takes; or to a mounted folder, with none of it. */
function* checkWay(backup: Draft["backup"] & {}): Generator<Problem> {
  const keys = Object.keys(OF_HOST) as (keyof typeof OF_HOST)[];
  const missing = keys.filter((key) => !isGiven(backup, key));
  if (missing.length < keys.length) {
    for (const key of missing)
      yield {
        path: `backup.${key}`,
        cause: "is missing, and other keys say that backups go by SSH",
        mend: `write ${OF_HOST[key]}`,
      };
    return;
  }
  const instead = "or write `host`, `user`, `hostKey` and `privateKey` (docs/backups.md)";
  if (backup.path?.startsWith("/") === false)
    yield {
      path: "backup.path",
      cause: `${quote(backup.path)} does not begin with /, and without \`host\` it is a folder that the servers have mounted`,
      mend: `write for example /mnt/backups/acme, ${instead}`,
    };
  if (/^\/+(usr|etc|boot|dev|tmp|var\/tmp)(\/|$)/.test(backup.path ?? ""))
    yield {
      path: "backup.path",
      cause: `${quote(backup.path!)} is where the service that takes backups may not write`,
      mend: "mount it below /mnt or /srv",
    };
  for (const [key, usual] of [
    ["port", 22],
    ["appendOnly", false],
  ] as const)
    if ((backup[key] ?? usual) !== usual)
      yield { path: `backup.${key}`, cause: "means nothing for a mounted folder", mend: `remove it, ${instead}` };
}
