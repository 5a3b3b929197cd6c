import { deployedEngine } from "../../../core/tiers/database/engines";
import { type Finding, pushable } from "../finding";
import type { Look } from "./vrrp";
import { deployedStore } from "../../../core/tiers/store/stores";

/** For a backup to be taken, and tried again. */
const GRACE_HOURS = 2;

/** The log is sent every ten minutes, but not while a backup is taken. */
const LOG_MINUTES = 60;

const NOW = "npm run backup -- now";

/** Every server of the databases, and of each store that has backups, could take a backup, and the newest one is as young as the schedule has it; see `look` in backup.sh. */
export function checkBackups(looks: readonly Look[]): Finding[] {
  const asked = looks.filter(({ facts }) => facts.backup.size > 0);
  const stores = new Set(asked.map(({ machine }) => deployedStore(machine)));
  return [...stores].flatMap((store) => ofAlike(asked.filter(({ machine }) => deployedStore(machine) === store)));
}

function ofAlike(asked: readonly Look[]): Finding[] {
  // What holds for all of them is told once.
  const first = (key: string): Look[] => asked.filter(({ facts }) => facts.backup.has(key)).slice(0, 1);
  return [
    ...asked.flatMap(ofNode),
    ...first("shut").map(shutOut),
    ...first("omits").flatMap(omitted),
    ...first("newest").flatMap((look) =>
      [...look.facts.backup.keys()].filter((key) => key.startsWith("newest")).flatMap((key) => ofNewest(look, key)),
    ),
    ...first("log").flatMap(ofLog),
  ];
}

function ofNode({ machine: { name: where }, facts: { backup } }: Look): Finding[] {
  const about = { check: "backups", where } as const;
  const [timer = "unknown", trouble, failed] = ["timer", "trouble", "failed"].map((key) => backup.get(key));
  const findings: Finding[] = [];
  if (timer !== "enabled")
    findings.push(pushable("config", { ...about, what: "timer", expected: "active and enabled", found: timer }));
  if (trouble !== undefined) {
    const mend = `mend that place, or \`backup\` in the stack file (docs/backups.md); then ${NOW}`;
    findings.push({ ...about, what: "repository", severity: "drift", expected: "opens", found: trouble, mend });
  } else if (failed !== undefined) {
    const mend = `it is tried again within the hour; ${NOW} does so at once`;
    findings.push({ ...about, what: "last try", severity: "warning", expected: "done", found: failed, mend });
  }
  return findings;
}

function omitted({ machine, facts: { backup } }: Look): Finding[] {
  const tables = backup.get("omits");
  if (!tables) return [];
  const about = { check: "backups", where: machine.name, severity: "warning" } as const;
  if (deployedStore(machine)) {
    const mend = 'keep what they are made of; see docs/backups.md, "Stores"';
    return [{ ...about, what: "contents", expected: "all is backed up", found: `no backup has ${tables}`, mend }];
  }
  const { replicates } = deployedEngine(machine.files)!.engine;
  if (replicates === undefined) return [];
  return [
    {
      ...about,
      what: "tables",
      expected: "all are replicated",
      found: `the rows of ${tables} are on the writer alone`,
      mend: `${replicates}; else a backup, and a failover, has them empty`,
    },
  ];
}

function shutOut({ machine, facts }: Look): Finding {
  return {
    check: "backups",
    where: machine.name,
    what: "restore",
    severity: "drift",
    expected: "applications are let in",
    found: `they are shut out by a restore that is under way, or has not come to its end (${facts.backup.get("shut")!})`,
    mend: "npm run restore -- --from ID, once more; or, for the database as it is, npm run restore -- --reopen",
  };
}

/** @param key `newest` for the application's database, `newest-NAME` for another */
function ofNewest({ machine, facts: { backup, clock } }: Look, key: string): Finding[] {
  const [newest, every] = [Number(backup.get(key)), Number(backup.get("hours"))];
  const about = {
    check: "backups",
    where: machine.name,
    what: key.replace("newest", "newest backup").replace("-", " of "),
    mend: NOW,
  } as const;
  const expected = `of the last ${every} h`;
  if (newest === 0) return [{ ...about, severity: "warning", expected, found: "none of this cluster's data yet" }];
  const hours = (clock.now - newest) / 3600;
  if (hours <= every + GRACE_HOURS) return [];
  return [{ ...about, severity: "drift", expected, found: `${Math.floor(hours)} h old` }];
}

function ofLog({ machine, facts: { backup, clock } }: Look): Finding[] {
  const sent = Number(backup.get("log"));
  const minutes = (clock.now - sent) / 60;
  if (minutes <= LOG_MINUTES) return [];
  const found = sent === 0 ? "none of this cluster's data yet" : `${Math.floor(minutes)} minutes ago`;
  const severity = sent > 0 && minutes > LOG_MINUTES + GRACE_HOURS * 60 ? "drift" : "warning";
  return [
    {
      check: "backups",
      where: machine.name,
      what: "log",
      severity,
      expected: "sent every 10 minutes",
      found,
      mend: NOW,
    },
  ];
}
