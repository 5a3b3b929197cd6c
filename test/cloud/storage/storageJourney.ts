import { type Journey } from "../../support/runner/journey.ts";
import { JOURNEY_FOLDER, readJourneyFile } from "../harness/journey.ts";
import { APP_SERVERS, UPLOADS, deployStorage, waitForRedundancy, waitOnServer } from "./storageLab.ts";

export const storageJourney: Journey = {
  async build() {
    await deployStorage(JOURNEY_FOLDER);
    await this.checkHealth();
  },
  async checkHealth() {
    if (readJourneyFile().get("storage.size") !== undefined) await waitForRedundancy();
    for (const server of APP_SERVERS)
      await waitOnServer(server, `timeout -s KILL 50 touch ${UPLOADS}/health && stat -f -c %T ${UPLOADS}/ | grep nfs`);
  },
};
