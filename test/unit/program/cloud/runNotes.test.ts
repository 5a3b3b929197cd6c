import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { RunNotes } from "../../../../program/cloud/runNotes.ts";
import { CloudHttpError, type CloudSession } from "../../../../clients/openstack/session.ts";

/** A fake Nova with these server descriptions by ID. Servers in `locked` reject updates. */
function nova(descriptions: Record<string, string | null>, locked: readonly string[] = []) {
  const call = (_: string, path: string, method: string, { body }: { body?: { server: { description: string } } }) => {
    const id = path.slice("servers/".length);
    if (!(id in descriptions)) return Promise.reject(new CloudHttpError(404, "not found"));
    if (method === "PUT") {
      if (locked.includes(id)) return Promise.reject(new Error("409"));
      descriptions[id] = body!.server.description;
    }
    return Promise.resolve({
      json: () => Promise.resolve({ server: { id, name: `acme-${id}`, description: descriptions[id] } }),
    });
  };
  return { descriptions, session: { call } as unknown as CloudSession };
}

describe("the note that records a run in the cloud", () => {
  test("is written to each server's description, unless someone else has set that description", async () => {
    const { descriptions, session } = nova({ a: "acme-a", b: null, c: "do not touch", d: "ha-cluster: up 1" });
    const notes = await RunNotes.read(session, ["a", "b", "c", "d", "gone"]);
    assert.deepEqual(notes.deploymentRecords, ["up 1"]);
    assert.deepEqual(notes.readErrors, []);
    await notes.write("up 2");
    const all = "ha-cluster: up 2";
    assert.deepEqual(descriptions, { a: all, b: all, c: "do not touch", d: all });
  });

  test("counts as written if at least one server accepts it", async () => {
    const some = nova({ a: "ha-cluster: up 1", b: "ha-cluster: up 1" }, ["a"]);
    await (await RunNotes.read(some.session, ["a", "b"])).write("up 2");
    assert.deepEqual((await RunNotes.read(some.session, ["a", "b"])).deploymentRecords, ["up 1", "up 2"]);
    const none = nova({ a: "ha-cluster: up 1" }, ["a"]);
    await assert.rejects((await RunNotes.read(none.session, ["a"])).write("up 2"), /409/);
  });
});
