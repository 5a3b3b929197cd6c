import assert from "node:assert/strict";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { after, before, describe, test } from "node:test";
import { CloudSession } from "../../../../clients/openstack/session.ts";
import { Neutron } from "../../../../clients/openstack/neutron.ts";
import { Nova } from "../../../../clients/openstack/nova.ts";

describe("the OpenStack client", () => {
  const asked: string[] = [];
  const server = createServer((request, response) => {
    const url = request.url!;
    asked.push(url);
    const { port } = server.address() as AddressInfo;
    const place = (type: string): object => ({
      type,
      endpoints: [{ interface: "public", region: "R", url: `http://127.0.0.1:${port}/${type}/` }],
    });
    const answer = url.includes("tokens")
      ? { token: { catalog: [place("network"), place("compute")] } }
      : url.startsWith("/compute/servers/detail?marker=a")
        ? { servers: [{ id: "b", status: "ERROR", fault: { message: "No valid host" } }] }
        : url.startsWith("/compute")
          ? { servers: [{ id: "a", status: "ACTIVE" }], servers_links: [{ rel: "next", href: "" }] }
          : { ports: [{ id: /=([^&]*)/.exec(url)![1], name: "", device_id: "", fixed_ips: [] }] };
    response.setHeader("X-Subject-Token", "T").end(JSON.stringify(answer));
  });
  let session: CloudSession;

  before(async () => {
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const { port } = server.address() as AddressInfo;
    session = await CloudSession.open({ auth: { auth_url: `http://127.0.0.1:${port}/` }, interface: "public" });
  });
  after(() => {
    server.close();
    server.closeAllConnections();
  });

  test("lists all pages of servers", async () => {
    const servers = await new Nova(session).servers();
    assert.deepEqual(
      servers.map(({ id, fault }) => [id, fault?.message]),
      [
        ["a", undefined],
        ["b", "No valid host"],
      ],
    );
  });

  test("queries many ports in several requests, and returns each once", async () => {
    const ids = Array.from({ length: 250 }, (_, index) => `port-${index}`);
    asked.length = 0;
    const ports = await new Neutron(session).listPorts(ids, ["server"], ["198.51.100.31"]);
    assert.deepEqual(
      ports.map(({ id }) => id),
      ["port-0", "port-100", "port-200", "server", "ip_address%3D198.51.100.31"],
    );
    assert.ok(asked.every((url) => url.length < 8000));
  });
});
