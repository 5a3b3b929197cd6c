import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { ROOT } from "../../dev/harness/lab/paths.ts";
import { createPlan } from "../../core/plan/plan.ts";
import { specOf, stackOnExistingHosts } from "../support/specs.ts";
import { HaproxySandbox, VIP } from "./harness/haproxySandbox.ts";
import { prepareReleaseRoots, TESTABLE_RELEASES } from "./harness/roots.ts";

const [FIRST, SECOND, THIRD] = ["198.51.100.31", "198.51.100.32", "198.51.100.33"];

const STACK = {
  services: {
    web: { http: 80, servers: "app", trustedProxies: [VIP] },
    admin: { http: 80, paths: ["/admin"], servers: "app" },
    api: { http: 80, paths: ["/api"], servers: "api" },
    own: { http: 80, paths: ["/own"], servers: "app", cookie: "SERVERID" },
    source: { http: 80, paths: ["/source"], servers: "app", balance: "source" },
    standby: { http: 80, paths: ["/standby"], servers: "app", backupServers: [FIRST] },
  },
  appServers: { app: { addresses: [FIRST, SECOND, THIRD] }, api: { addresses: ["198.51.100.41", "198.51.100.42"] } },
};

for (const release of TESTABLE_RELEASES)
  describe(`${release}: default stickiness`, () => {
    let sandbox: HaproxySandbox;
    before(async () => {
      const plan = createPlan(specOf(stackOnExistingHosts(release, STACK)));
      sandbox = await HaproxySandbox.open(plan, (await prepareReleaseRoots())[release]);
    });
    after(() => sandbox.close());

    /** A visitor with a cookie jar. `visit` passes `appCookie` for the application to set. */
    function createVisitor(name: string) {
      const jar = sandbox.tree.hostPath(`/${name}.jar`);
      return (path = "/", appCookie?: string, options = "") => {
        const query = appCookie === undefined ? "" : `?cookie=${encodeURIComponent(appCookie)}`;
        const text = sandbox.curl(`http://${VIP}${path}${query}`, `-b ${jar} -c ${jar} ${options}`);
        assert.match(text, /^HTTP\S+ 200 /);
        const cookies = text.match(/(?<=^set-cookie: )server_.*/gm) ?? [];
        return { text, server: /^x-served-by: (.*)/m.exec(text)![1]!, cookies };
      };
    }
    type Visitor = ReturnType<typeof createVisitor>;
    const listServers = (visit: Visitor, path = "/") => [...new Set([1, 2, 3].map(() => visit(path).server))];

    function commandServer(address: string, words: string): void {
      const name = sandbox.statistics("web", "svname")[[FIRST, SECOND, THIRD].indexOf(address)]!;
      const socket = sandbox.tree.hostPath("/run/haproxy/admin.sock");
      sandbox.run(`sh ${join(ROOT, "core/push/server/ask.sh")} unix ${socket} 'set server web/${name} ${words}'`);
    }

    test("a visitor without a session gets no cookie, and reaches every server", () => {
      const visit = createVisitor("anonymous");
      assert.doesNotMatch(visit().text, /^(set-cookie|cache-control):/m);
      assert.equal(listServers(visit).length, 3);
    });

    test("a visitor with a session stays on its server in all services of the group, also beside another group", () => {
      const visit = createVisitor("member");
      const { server, cookies } = visit("/", "sid=1");
      assert.match(cookies.join(), /^server_\w+=\w+; Path=\/; HttpOnly$/);
      const apiServer = visit("/api", "token=1").server;
      assert.deepEqual(
        ["/", "/admin", "/api"].map((path) => listServers(visit, path)),
        [[server], [server], [apiServer]],
      );
      assert.deepEqual(visit().cookies, []);
    });

    test("the cookie outlives a browser restart once a cookie of the application does", () => {
      const visit = createVisitor("remembered");
      assert.doesNotMatch(visit("/", "old=; Expires=Thu, 01 Jan 1970 00:00:01 GMT").cookies.join(), /Max-Age/);
      const { server } = visit("/", "sid=1; Expires=Fri, 01 Jan 2100 00:00:00 GMT");
      visit("/", "flash=1");
      const visitAfterRestart = () => visit("/", undefined, "--junk-session-cookies").server;
      assert.deepEqual([visitAfterRestart(), visitAfterRestart()], [server, server]);
    });

    test("the cookie reaches the subdomains and cross-site requests that the session reaches", () => {
      const session = "sid=1; domain=example.com; SameSite=None; Secure";
      const { cookies } = createVisitor("embedded")("/", session, "-H 'X-Forwarded-Proto: https'");
      assert.deepEqual(
        cookies.map((cookie) => cookie.replace(/^.*HttpOnly; /, "")),
        ["Domain=example.com; SameSite=None; Secure", "SameSite=None; Secure"],
      );
    });

    for (const [event, leave, comeBack] of [
      ["is drained by an operator", "state drain", "state ready"],
      ["drains for a restart", "weight 0%", "weight 100%"],
      ["is down", "state maint", "state ready"],
    ] as const)
      test(`a visitor whose server ${event} moves once, and nobody else moves`, () => {
        const [visit, visitOther] = [createVisitor(randomUUID()), createVisitor(randomUUID())];
        const { server } = visit("/", "sid=1; Max-Age=600");
        const otherServer = visitOther("/", "sid=2").server;
        commandServer(server, leave);
        const moved = visit();
        assert.notEqual(moved.server, server);
        assert.match(moved.cookies.join(), /Max-Age/);
        assert.match(moved.text, /^cache-control: private$/m);
        assert.deepEqual(listServers(visitOther), [otherServer]);
        commandServer(server, comeBack);
        commandServer(server, "health up");
        assert.deepEqual(listServers(visit), [moved.server]);
      });

    test("`cookie` and `balance: source` replace it, and it doesn't lead to an unused backup server", () => {
      const visit = createVisitor("configured");
      assert.deepEqual([visit("/own", "sid=1").cookies, visit("/source", "sid=1").cookies], [[], []]);
      const onFirst = ["a", "b", "c"].map(createVisitor).find((each) => each("/", "sid=1").server === FIRST)!;
      assert.notEqual(onFirst("/standby").server, FIRST);
    });

    test("a request to a server that refuses connections goes to another one", () => {
      const visit = createVisitor("refused");
      const { server } = visit("/", "sid=1");
      sandbox.curl(`http://${server}:8080/close`);
      const moved = visit("/", undefined, "--max-time 30 -d form");
      assert.notEqual(moved.server, server);
      assert.deepEqual(listServers(visit), [moved.server]);
    });
  });
