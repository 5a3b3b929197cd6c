import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { RunNotes } from "../../../../program/cloud/runNotes";
import type { CloudSession } from "../../../../clients/openstack/session";

/** Nova with servers by id, of which some can't be changed. */
function nova(descriptions: Record<string, string | null>, locked: readonly string[] = []) {
  const call = (_: string, path: string, method: string, { body }: { body?: { server: { description: string } } }) => {
    const id = path.slice("servers/".length);
    if (!(id in descriptions)) return Promise.reject(new Error("404"));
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

describe("what a run notes in the cloud", () => {
  test("stands on its servers, but where somebody else has written something", async () => {
    const { descriptions, session } = nova({ a: "acme-a", b: null, c: "do not touch", d: "ha-cluster: up 1" });
    const notes = await RunNotes.read(session, ["a", "b", "c", "d", "gone"]);
    assert.deepEqual(notes.texts, ["up 1"]);
    assert.equal(await notes.write("up 2"), true);
    const all = "ha-cluster: up 2";
    assert.deepEqual(descriptions, { a: all, b: all, c: "do not touch", d: all });
  });

  test("is known where one server at least has it, and otherwise isn't", async () => {
    const some = nova({ a: "ha-cluster: up 1", b: "ha-cluster: up 1" }, ["a"]);
    assert.equal(await (await RunNotes.read(some.session, ["a", "b"])).write("up 2"), true);
    assert.deepEqual((await RunNotes.read(some.session, ["a", "b"])).texts, ["up 1", "up 2"]);
    const none = nova({ a: "ha-cluster: up 1" }, ["a"]);
    assert.equal(await (await RunNotes.read(none.session, ["a"])).write("up 2"), false);
  });
});
