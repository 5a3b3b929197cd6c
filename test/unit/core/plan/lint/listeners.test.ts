import { describe } from "node:test";
import { HTTP_CHECK_DEFAULTS } from "../../../../../core/tiers/balancer/plan/timers.ts";
import { dualStack, fullFeaturedStack } from "../../../../support/specs.ts";
import { findBackend, findLoadBalancer, testPlanMutation, removeFirst, findFrontend } from "../planMutations.ts";

describe("VIPs in haproxy's binds", () => {
  testPlanMutation(
    "detects a missing bind for a VIP",
    dualStack(),
    (plan) => removeFirst(findFrontend(plan, "lb-dc1", "https-in").binds, ({ address }) => address.includes(":")),
    "services.web.https",
    /lb-dc1: haproxy has no bind for \[2001:db8:45:67bb::1\]:443/,
  );
  testPlanMutation(
    "detects a missing bind for the database",
    dualStack(),
    (plan) => removeFirst(findFrontend(plan, "lb-dc1", "database-in").binds, () => true),
    "database.port",
    /no bind for 198\.51\.100\.1:3306/,
  );
  testPlanMutation(
    "detects a bind that belongs to no service",
    dualStack(),
    (plan) => findFrontend(plan, "lb-dc1", "http-in").binds.push({ address: "203.0.113.100", port: 8081 }),
    "(haproxy)",
    /http-in binds 203\.0\.113\.100:8081, which no service/,
  );
  testPlanMutation(
    "detects a duplicate bind",
    dualStack(),
    (plan) => findFrontend(plan, "lb-dc1", "http-in").binds.push({ address: "203.0.113.100", port: 80 }),
    "(haproxy)",
    /203\.0\.113\.100:80 is bound twice/,
  );
  testPlanMutation(
    "detects an HTTPS bind without a certificate",
    dualStack(),
    (plan) => findFrontend(plan, "lb-dc1", "https-in").binds.forEach((bind) => delete bind.certificate),
    "services.web.https",
    /certificate \(none\) rather than \/etc\/haproxy\/certs\/www\.pem/,
  );
  testPlanMutation(
    "detects an HTTP bind with a certificate",
    dualStack(),
    (plan) => (findFrontend(plan, "lb-dc1", "http-in").binds[0]!.certificate = "/etc/haproxy/certs/www.pem"),
    "services.web.http",
    /www\.pem rather than none/,
  );
  testPlanMutation(
    "detects an HTTPS frontend whose scheme is http",
    dualStack(),
    (plan) => (findFrontend(plan, "lb-dc1", "https-in").scheme = "http"),
    "services.web.https",
    /https-in, which uses http rather than https/,
  );
  testPlanMutation(
    "detects a frontend with the wrong mode",
    fullFeaturedStack(),
    (plan) => (findFrontend(plan, "lb-ams", "queue-in").mode = "http"),
    "services.queue.tcp",
    /uses http rather than tcp/,
  );
  testPlanMutation(
    "detects internal metrics that are bound to a public address",
    dualStack(),
    (plan) => (findLoadBalancer(plan, "lb-dc1").haproxy.metrics.address = "203.0.113.11"),
    "(haproxy)",
    /metrics are bound on 203\.0\.113\.11/,
  );
  testPlanMutation(
    "detects metrics on a port that the firewall blocks",
    dualStack(),
    (plan) => (findLoadBalancer(plan, "lb-dc1").haproxy.metrics.port = 8405),
    "(haproxy)",
    /bound on port 8405, but the firewall opens port 8404/,
  );
  testPlanMutation(
    "detects external metrics that the stack file does not enable",
    dualStack(),
    (plan) => findLoadBalancer(plan, "lb-dc1").haproxy.metrics.external.push("203.0.113.11"),
    "monitoring.from",
    /bound externally on 203\.0\.113\.11 rather than on nothing/,
  );
  testPlanMutation(
    "detects metrics that are served to the wrong networks",
    fullFeaturedStack(),
    (plan) => (findLoadBalancer(plan, "lb-ams").haproxy.metrics.from = ["0.0.0.0/0"]),
    "monitoring.from",
    /serves its metrics to 0\.0\.0\.0\/0 rather than to 203\.0\.113\.9/,
  );
});

describe("routing from a bind to a backend", () => {
  testPlanMutation(
    "detects a rule that routes to the wrong service",
    fullFeaturedStack(),
    (plan) => (findFrontend(plan, "lb-ams", "https-in").rules[0]!.action = { backend: "web" }),
    "services.api.https",
    /is routed to the backend web rather than to the backend api/,
  );
  testPlanMutation(
    "detects a missing routing rule",
    fullFeaturedStack(),
    (plan) =>
      removeFirst(
        findFrontend(plan, "lb-ams", "https-in").rules,
        ({ action }) => "backend" in action && action.backend === "api",
      ),
    "services.api.https",
    /is routed to nothing/,
  );
  testPlanMutation(
    "detects a routing rule that omits a VIP",
    fullFeaturedStack(),
    (plan) =>
      removeFirst(
        findFrontend(plan, "lb-ams", "https-in").rules[1]!.destinations!.addresses,
        (each) => each === "203.0.113.102",
      ),
    "services.web.https",
    /is routed to nothing/,
  );
  testPlanMutation(
    "detects a redirect to the wrong port",
    fullFeaturedStack(),
    (plan) => (findFrontend(plan, "lb-ams", "http-in").rules[0]!.action = { redirectToHttps: 443 }),
    "services.api.http",
    /a redirect to port 443 rather than to a redirect to port 8443/,
  );
  testPlanMutation(
    "detects a missing redirect",
    fullFeaturedStack(),
    (plan) => (findFrontend(plan, "lb-ams", "http-in").rules[1]!.action = { backend: "web" }),
    "services.web.http",
    /the backend web rather than to a redirect/,
  );
});

describe("backends", () => {
  testPlanMutation(
    "detects a service without a backend",
    dualStack(),
    (plan) => removeFirst(findLoadBalancer(plan, "lb-dc1").haproxy.backends, ({ name }) => name === "web"),
    "services.web",
    /no backend/,
  );
  testPlanMutation(
    "detects a backend that belongs to no service",
    dualStack(),
    (plan) => {
      const { backends } = findLoadBalancer(plan, "lb-dc1").haproxy;
      backends.push({ ...backends[0]!, name: "old" });
    },
    "(haproxy)",
    /the backend old belongs to no service/,
  );
  testPlanMutation(
    "detects two backends with the same name",
    dualStack(),
    (plan) => {
      const { backends } = findLoadBalancer(plan, "lb-dc1").haproxy;
      backends.push(backends[0]!);
    },
    "(haproxy)",
    /two backends web/,
  );
  testPlanMutation(
    "detects a backend with the wrong mode",
    dualStack(),
    (plan) => (findBackend(plan, "lb-dc1", "web").mode = "tcp"),
    "services.web",
    /has mode tcp, but the service uses http/,
  );
  testPlanMutation(
    "detects a server that is missing from its backend",
    fullFeaturedStack(),
    (plan) => removeFirst(findBackend(plan, "lb-ams", "web").servers, ({ name }) => name === "acme-app-ams-2"),
    "services.web.servers",
    /lacks the servers acme-app-ams-2/,
  );
  testPlanMutation(
    "detects a backend server from the wrong group",
    fullFeaturedStack(),
    (plan) => findBackend(plan, "lb-ams", "web").servers.push(findBackend(plan, "lb-ams", "api").servers[0]!),
    "services.web.servers",
    /acme-backend-ams-1, which is unexpected/,
  );
  testPlanMutation(
    "detects a backend server with the wrong address",
    fullFeaturedStack(),
    (plan) => (findBackend(plan, "lb-ams", "web").servers[0]!.address = "192.0.2.99"),
    "services.web.servers",
    /at 192\.0\.2\.99:8080, but it is at/,
  );
  testPlanMutation(
    "detects a backend server with the wrong port",
    fullFeaturedStack(),
    (plan) => (findBackend(plan, "lb-ams", "api").servers[0]!.port = 8080),
    "services.api.servers",
    /:8080, but it is at .*:9000/,
  );
  testPlanMutation(
    "detects an application server that is marked as a backup",
    fullFeaturedStack(),
    (plan) => (findBackend(plan, "lb-ams", "web").servers[0]!.backup = true),
    "services.web.servers",
    /only a backup/,
  );
  testPlanMutation(
    "detects the wrong health check path",
    dualStack(),
    (plan) =>
      (findBackend(plan, "lb-dc1", "web").check = {
        kind: "http",
        path: "/",
        host: "www.example.com",
        ...HTTP_CHECK_DEFAULTS,
      }),
    "services.web.healthCheck",
    /checks \/ rather than \/healthz/,
  );
});

describe("the database", () => {
  testPlanMutation(
    "detects a missing database backend",
    dualStack(),
    (plan) => removeFirst(findLoadBalancer(plan, "lb-dc1").haproxy.backends, ({ name }) => name === "database"),
    "database",
    /no backend for the database/,
  );
  testPlanMutation(
    "detects a database backend in HTTP mode",
    dualStack(),
    (plan) => (findBackend(plan, "lb-dc1", "database").mode = "http"),
    "database",
    /its backend has mode http/,
  );
  testPlanMutation(
    "detects a node that is missing from the database backend",
    dualStack(),
    (plan) => findBackend(plan, "lb-dc1", "database").servers.pop(),
    "database",
    /lacks the servers dev-db-dc3/,
  );
  testPlanMutation(
    "detects a database server with the wrong port",
    dualStack(),
    (plan) => (findBackend(plan, "lb-dc1", "database").servers[2]!.port = 3307),
    "database",
    /:3307, but it is at .*:3306/,
  );
  testPlanMutation(
    "detects a database health check on the wrong port",
    dualStack(),
    (plan) => Object.assign(findBackend(plan, "lb-dc1", "database").check, { port: 9201 }),
    "database",
    /checks it on port 9201/,
  );
  testPlanMutation(
    "detects a database health check that does not use the status service",
    // With the default idle timeout, the backend would also violate a timer rule.
    { ...dualStack(), database: { ...(dualStack()["database"] as object), idleTimeout: 600 } },
    (plan) => (findBackend(plan, "lb-dc1", "database").check = { kind: "tcp" }),
    "database",
    /by tcp, but the status service/,
  );
  testPlanMutation(
    "detects a database backend with two writers",
    dualStack(),
    (plan) => plan.loadBalancers.forEach(({ id }) => (findBackend(plan, id, "database").servers[1]!.backup = false)),
    "database",
    /do not agree on one writer: dev-db-dc1 and dev-db-dc2/,
  );
  testPlanMutation(
    "detects a database backend without a writer",
    dualStack(),
    (plan) => plan.loadBalancers.forEach(({ id }) => (findBackend(plan, id, "database").servers[0]!.backup = true)),
    "database",
    /do not agree on one writer: nobody/,
  );
  testPlanMutation(
    "detects load balancers that disagree on the writer",
    dualStack(),
    (plan) => {
      const [first, second] = findBackend(plan, "lb-dc3", "database").servers;
      [first!.backup, second!.backup] = [true, false];
    },
    "database",
    /dev-db-dc2 on lb-dc3; dev-db-dc1 on lb-dc2, lb-dc1/,
  );
  testPlanMutation(
    "detects that applications are given the wrong database port",
    dualStack(),
    (plan) => (plan.database!.port = 3307),
    "database",
    /look for it at 198\.51\.100\.1:3307, but it is at 198\.51\.100\.1:3306/,
  );
  testPlanMutation(
    "detects a node that is missing from the cluster's member list",
    dualStack(),
    (plan) => plan.database!.nodes.pop(),
    "database",
    /the member list is/,
  );
  testPlanMutation(
    "detects more than one bootstrap node",
    dualStack(),
    (plan) => plan.databases.forEach((node) => (node.isBootstrapNode = true)),
    "database",
    /exactly one node must bootstrap the cluster/,
  );
});
