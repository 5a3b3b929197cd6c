import assert from "node:assert/strict";
import { test } from "node:test";
import { JOURNEY_FOLDER, describeStep, openJourneyStack } from "../harness/journey.ts";
import { lab } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { LIGHT_TRAFFIC, stackWithStorage, stackWithoutStorage } from "./stacks.ts";
import { storageJourney } from "./storageJourney.ts";
import { APP_SERVERS, UPLOADS, deployOnEmulatedServers, disableCloudInit } from "./storageLab.ts";
const journey = { ...storageJourney, build: () => deployOnEmulatedServers(stackWithoutStorage(), JOURNEY_FOLDER) };

describeStep(import.meta.filename, "adding storage to a running cluster", journey, () => {
  test("without storage, each application server has its own uploads", async () => {
    for (const server of APP_SERVERS) {
      const upload = `install -d -o www-data ${UPLOADS} && runuser -u www-data -- touch ${UPLOADS}/${server}`;
      assert.equal(await lab.sshOrThrow(server, `${upload} && ls ${UPLOADS}`), `${server}\n`);
    }
  });

  test("adding storage fails no request", async (t) => {
    const stack = await openJourneyStack(stackWithStorage);
    await withoutFailedRequests(t, () => stack.up(), LIGHT_TRAFFIC);
    await disableCloudInit();
  });

  test("the existing uploads are merged, and a file written on one server is read on the other", async () => {
    const [writer, reader] = APP_SERVERS;
    assert.equal(await lab.sshOrThrow(reader, `ls ${UPLOADS}/`), `${writer}\n${reader}\n`);
    // Write from inside the application's sandbox.
    await lab.sshOrThrow(
      writer,
      `nsenter -m -S 33 -G 33 -t $(systemctl show -P MainPID app) sh -c 'echo hello >${UPLOADS}/new'`,
    );
    assert.equal(await lab.sshOrThrow(reader, `cat ${UPLOADS}/new; stat -c %U ${UPLOADS}/new`), "hello\nwww-data\n");
  });
});
