import { until } from "../../../clients/process/poll.ts";
import type { ClusterSummary } from "../../../core/plan/describe.ts";
import { requestFromClient } from "../../../dev/harness/http.ts";
import { StackFile } from "../../../dev/harness/stackFile.ts";
import { buildCompactMirror } from "../../machines/harness/compactMirror.ts";
import { startPackageMirror } from "../examples/packageMirror.ts";
import { MemberProject } from "../harness/memberProject.ts";

/** The client namespace's address on the network `public`. */
const MIRROR_ADDRESS = "203.0.113.62";

/** A compact cluster in the lab's ordinary account, whose hosts get nothing but a mirror. */
export class CompactProject extends MemberProject {
  private mirror?: { close: () => void };

  /** Writes the stack file with `init --cloud --compact`. */
  async init(): Promise<void> {
    const archive = await buildCompactMirror();
    await this.open();
    this.mirror = await startPackageMirror(archive, MIRROR_ADDRESS, MIRROR_ADDRESS);
    await this.generateStackFile("--compact");
  }

  /** Sets keys of the stack file by path. Undefined removes a key. */
  configure(settings: Record<string, unknown>): void {
    const file = StackFile.read(this.configFile);
    for (const [key, value] of Object.entries(settings))
      if (value === undefined) file.delete(key);
      else file.set(key, value);
    file.write(this.configFile);
  }

  async readUrls(): Promise<string[]> {
    return (await this.stack.outputs<ClusterSummary>()).urls;
  }

  async waitForStatus(expected: number, path = ""): Promise<void> {
    for (const url of await this.readUrls())
      await until(
        `${url}${path} to return ${expected}`,
        () => requestFromClient(this.lab, url + path),
        ({ status }) => status === expected,
        { seconds: 120 },
      );
  }

  override async close(): Promise<void> {
    this.mirror?.close();
    await super.close();
  }
}
