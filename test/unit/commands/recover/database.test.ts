import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { recoverDatabase } from "../../../../commands/recover/database.ts";
import { type CloudSession, CloudHttpError } from "../../../../clients/openstack/session.ts";
import { Nova } from "../../../../clients/openstack/nova.ts";
import { scaledRunCount, fc } from "../../../support/randomCases.ts";

interface RecoveryScenario {
  /** Each server's response: a string is its output, and a number is its exit code. */
  says: (string | number)[];
  /** Each server's Nova status, or undefined if it was deleted. */
  cloud?: (string | undefined)[] | Error;
  named?: string[];
  engine?: string;
  agrees?: boolean;
  /** The index of the server that is a witness. */
  witness?: number;
}

async function runRecovery({
  says,
  cloud = [],
  named: lostServers = [],
  engine = "galera",
  agrees = true,
  witness,
}: RecoveryScenario) {
  const machines = says.map((_, at) => ({
    ...{ id: `db-dc${at}`, name: `acme-db-dc${at}`, role: "database" as const, server: { id: `${at}`, urn: "" } },
    files: [
      {
        path: `/etc/ha-cluster/${at === witness ? "witness" : engine}`,
        mode: "644",
        owner: "root:root",
        text: `NODE=192.0.2.2${at}\nSERVICE=votes\n`,
        part: "config" as const,
      },
    ],
  }));
  const told: string[] = [];
  const said = await recoverDatabase(machines.toReversed(), {
    fleet: {
      run: (name, command) => {
        const answer = says[Number(name.at(-1))]!;
        if (!/ look$|^true$/.test(command)) told.push(`${name}${command.replace(/^\S+/, "")}`);
        const code = typeof answer === "number" ? answer : 0;
        return Promise.resolve({ code, stdout: told.length > 0 ? "goes on\n" : `${answer}\n`, stderr: "" });
      },
    },
    readNovaStatus: (at) =>
      cloud instanceof Error
        ? Promise.reject(cloud)
        : Promise.resolve(Number(at) in cloud || says[Number(at)] === SSH_UNREACHABLE ? cloud[Number(at)] : "ACTIVE"),
    lostServers,
    log: () => undefined,
    confirm: () => Promise.resolve(agrees),
  }).catch(String);
  return { said, told };
}

const SSH_UNREACHABLE = 255;

test("a server counts as deleted only if Nova finds neither its ID nor its name, and not after an API error", async () => {
  const statusWhere = (code: number, servers: object[]) => {
    const read = (_: string, path: string) =>
      path === "servers/detail"
        ? Promise.resolve({ servers })
        : Promise.reject(new CloudHttpError(code, `/${path} of the cloud answers ${code}: no`));
    return new Nova({ read } as unknown as CloudSession).findServerStatus("old", "db");
  };
  assert.equal(await statusWhere(404, [{ name: "other", status: "ACTIVE" }]), undefined);
  assert.equal(await statusWhere(404, [{ name: "db", status: "ACTIVE" }]), "ACTIVE");
  await assert.rejects(statusWhere(500, []), /answers 500/);
});

describe("recover database", () => {
  test("stops an etcd witness during the recovery, and requires an unreachable one to be off or listed in --lost", async () => {
    const goesOn = "acme-db-dc1 192.0.2.20";
    assert.deepEqual(
      (await runRecovery({ says: [SSH_UNREACHABLE, "has u", ""], witness: 2, engine: "postgresql" })).told,
      ["acme-db-dc2 stop votes.service", goesOn, "acme-db-dc2 start --no-block votes.service"],
    );
    assert.deepEqual((await runRecovery({ says: [SSH_UNREACHABLE, "has u", ""], witness: 2 })).told, [goesOn]);
    const silent = (status: string, named: string[] = []) =>
      runRecovery({
        says: [SSH_UNREACHABLE, "has u", SSH_UNREACHABLE],
        cloud: [undefined, "ACTIVE", status],
        witness: 2,
        engine: "postgresql",
        named,
      });
    assert.match((await silent("ACTIVE")).said, /Nothing was changed[^]*dc2: ACTIVE/);
    assert.deepEqual([(await silent("SHUTOFF")).told, (await silent("ACTIVE", ["db-dc2"])).told], [[goesOn], [goesOn]]);
  });

  test("recovers from the node with the latest bootstrap, then the highest sequence number, then the first in order", async () => {
    for (const [says, told] of [
      [[SSH_UNREACHABLE, "has u 0 99", "has u 0 100"], "acme-db-dc2 192.0.2.20"],
      [["has u 0 105", "has u 7 103", "nothing"], "acme-db-dc1 192.0.2.22"],
      [[SSH_UNREACHABLE, "has u 0 9", "has u 0 9"], "acme-db-dc1 192.0.2.20"],
      [[SSH_UNREACHABLE, "has u 0 9", SSH_UNREACHABLE], "acme-db-dc1 192.0.2.20 192.0.2.22"],
    ] as const)
      assert.deepEqual(await runRecovery({ says: [...says], cloud: ["SHUTOFF"] }), { said: "goes on", told: [told] });
  });

  const one = [SSH_UNREACHABLE, "has u 0 9"];
  for (const [title, world, words] of [
    [
      "a node accepts writes",
      { says: [SSH_UNREACHABLE, "serves", 1] },
      /^acme-db-dc1 accepts writes, so no recovery is needed/,
    ],
    [
      "an unreachable server is still running",
      { says: one, cloud: ["ACTIVE"] },
      /acme-db-dc0: ACTIVE\nPower them off.*--lost/,
    ],
    [
      "OpenStack finds none of the servers",
      { says: one, cloud: [undefined, undefined] },
      /acme-db-dc1 is reachable, but OpenStack cannot find it/,
    ],
    [
      "the powered-off servers could form a quorum",
      { says: [SSH_UNREACHABLE, ...one], cloud: ["SHUTOFF", "SHUTOFF"] },
      /together they could form a quorum. Delete one/,
    ],
    ["the OpenStack API is unreachable", { says: one, cloud: new Error("no answer") }, /acme-db-dc0: no answer\n/],
    [
      "a lost PostgreSQL server is powered off but not deleted",
      { says: one, cloud: ["SHUTOFF"], engine: "postgresql" },
      /dc0: SHUTOFF\nDelete them/,
    ],
    [
      "--lost names a reachable server",
      { says: one, named: ["db-dc1"] },
      /--lost db-dc1 is not one of the unreachable database servers/,
    ],
    [
      "a server cannot report the state of its data",
      { says: [1, "has u 0 9"] },
      /acme-db-dc0 is reachable, but cannot report the state of its data/,
    ],
    [
      "the servers have data from different clusters",
      { says: ["has u 0 9", "has v 0 1"] },
      /data from different clusters/,
    ],
    ["no reachable server has data", { says: [SSH_UNREACHABLE, "nothing"] }, /no reachable database server has data/],
    ["the operator does not confirm", { says: one, agrees: false }, /Nothing was changed: .*not confirmed.*--yes/],
  ] as [string, RecoveryScenario, RegExp][])
    test(`changes nothing if ${title}`, async () => {
      const { said, told } = await runRecovery(world);
      assert.match(said, words);
      assert.deepEqual(told, []);
    });

  test("proceeds only if each unreachable server is off, deleted or listed in --lost, and they cannot form a quorum", async () => {
    const status = fc.constantFrom(undefined, "ACTIVE", "ERROR", "PAUSED", "SUSPENDED", "UNKNOWN", "SHUTOFF");
    const lost = fc.record({ status, name: fc.constantFrom("", "db-dc", "acme-db-dc") });
    await fc.assert(
      fc.property(fc.tuple(lost, lost), async (both) => {
        const { told } = await runRecovery({
          says: [SSH_UNREACHABLE, SSH_UNREACHABLE, "has u 0 9"],
          cloud: both.map((each) => each.status),
          named: both.flatMap(({ name }, at) => (name ? `${name}${at}` : [])),
        });
        const off = both.every(({ status, name }) => name !== "" || status === undefined || status === "SHUTOFF");
        const majority = both.every(({ status, name }) => name === "" && status === "SHUTOFF");
        assert.equal(told.length, Number(off && !majority));
      }),
      { numRuns: scaledRunCount(200) },
    );
  });
});
