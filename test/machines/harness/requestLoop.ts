import assert from "node:assert/strict";
import { afterEach, beforeEach } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type ExternalClient, assertRefused } from "./load-balancers.ts";
import type { Machine } from "./machine.ts";

/** Without a pause, curl would take most of a core from the tests that run in parallel. */
const PAUSE_MS = 100;

/** A completed request. Times are in milliseconds since the epoch. */
export interface CompletedRequest {
  url: string;
  began: number;
  ended: number;
  answer: string;
}

/** Sends requests throughout each test of a file, and fails the test if any request fails. */
export class RequestLoop {
  private isStopping = false;
  private completed: Promise<CompletedRequest[]> = Promise.resolve([]);
  /** Selects the failures that the current test allows. */
  private isFailureAllowed: (completed: CompletedRequest) => boolean = () => false;
  private readonly client: () => ExternalClient;

  /** @param client a getter, because the client is only created in the file's `before` hook */
  constructor(client: () => ExternalClient) {
    this.client = client;
    beforeEach(() => {
      this.isStopping = false;
      this.isFailureAllowed = () => false;
      this.completed = this.sendRequests();
    });
    afterEach(async () => {
      this.isStopping = true;
      const all = await this.completed;
      const failed = all.filter(({ answer }) => !/^lb[12]: (first|second)(, encrypted)?$/.test(answer));
      assert.deepEqual(
        failed.filter((completed) => !this.isFailureAllowed(completed)),
        [],
        `some of ${all.length} requests failed`,
      );
    });
  }

  allowFailures(predicate: (completed: CompletedRequest) => boolean): void {
    this.isFailureAllowed = predicate;
  }

  private async sendRequests(): Promise<CompletedRequest[]> {
    const all: CompletedRequest[] = [];
    while (!this.isStopping) {
      for (const url of ["http://203.0.113.48/", "https://[2001:db8:40::80]/"]) {
        const began = Date.now();
        const answer = await this.client().get(url, 10);
        all.push({ url, began, ended: Date.now(), answer });
      }
      await sleep(PAUSE_MS);
    }
    return all;
  }
}

/** Asserts that a push fails with these messages, and leaves HAProxy running unchanged, with no open push journal. */
export async function assertPushFails(
  lb1: Machine,
  bundle: "files" | "secrets",
  text: string,
  ...patterns: RegExp[]
): Promise<void> {
  const state = "cat /etc/haproxy/haproxy.cfg; openssl x509 -in /etc/haproxy/certs/www.pem -noout -fingerprint";
  const stateBefore = await lb1.output(state);
  const result = await lb1.push("load-balancer", bundle, text);
  for (const each of patterns) assertRefused(result, each);
  assert.equal(await lb1.output(state), stateBefore);
  assert.equal(
    await lb1.output("ls /var/lib/ha-cluster/journal 2>/dev/null || :; systemctl is-active haproxy"),
    "active",
  );
}
