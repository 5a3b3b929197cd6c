import { describe } from "node:test";
import { HTTP_CHECK } from "../../../../core/plan/timers";
import { dualStack, elaborate } from "../../../support/specs";
import { backend, balancer, breaking, drop, frontend } from "./break";

describe("VIPs in haproxy's binds", () => {
  breaking(
    "detects a missing bind for a VIP",
    dualStack(),
    (plan) => drop(frontend(plan, "lb-dc1", "https-in").binds, ({ address }) => address.includes(":")),
    "services.web.https",
    /lb-dc1: haproxy has no bind for \[2001:db8:45:67bb::1\]:443/,
  );
  breaking(
    "detects a missing bind for the database",
    dualStack(),
    (plan) => drop(frontend(plan, "lb-dc1", "database-in").binds, () => true),
    "database.port",
    /no bind for 198\.51\.100\.1:3306/,
  );
  breaking(
    "detects a bind that belongs to no service",
    dualStack(),
    (plan) => frontend(plan, "lb-dc1", "http-in").binds.push({ address: "203.0.113.100", port: 8081 }),
    "(haproxy)",
    /http-in binds 203\.0\.113\.100:8081, which no service/,
  );
  breaking(
    "detects a duplicate bind",
    dualStack(),
    (plan) => frontend(plan, "lb-dc1", "http-in").binds.push({ address: "203.0.113.100", port: 80 }),
    "(haproxy)",
    /203\.0\.113\.100:80 is bound twice/,
  );
  breaking(
    "detects an HTTPS bind without a certificate",
    dualStack(),
    (plan) => frontend(plan, "lb-dc1", "https-in").binds.forEach((bind) => delete bind.certificate),
    "services.web.https",
    /certificate \(none\) rather than \/etc\/haproxy\/certs\/www\.pem/,
  );
  breaking(
    "detects an HTTP bind with a certificate",
    dualStack(),
    (plan) => (frontend(plan, "lb-dc1", "http-in").binds[0]!.certificate = "/etc/haproxy/certs/www.pem"),
    "services.web.http",
    /www\.pem rather than none/,
  );
  breaking(
    "detects an HTTPS frontend whose scheme is http",
    dualStack(),
    (plan) => (frontend(plan, "lb-dc1", "https-in").scheme = "http"),
    "services.web.https",
    /https-in, which uses http rather than https/,
  );
  breaking(
    "detects a frontend with the wrong mode",
    elaborate(),
    (plan) => (frontend(plan, "lb-ams", "queue-in").mode = "http"),
    "services.queue.tcp",
    /uses http rather than tcp/,
  );
  breaking(
    "detects internal metrics that are bound to a public address",
    dualStack(),
    (plan) => (balancer(plan, "lb-dc1").haproxy.metrics.address = "203.0.113.11"),
    "(haproxy)",
    /metrics are bound on 203\.0\.113\.11/,
  );
  breaking(
    "detects metrics on a port that the firewall blocks",
    dualStack(),
    (plan) => (balancer(plan, "lb-dc1").haproxy.metrics.port = 8405),
    "(haproxy)",
    /bound on port 8405, but the firewall opens port 8404/,
  );
  breaking(
    "detects external metrics that the stack file does not enable",
    dualStack(),
    (plan) => balancer(plan, "lb-dc1").haproxy.metrics.external.push("203.0.113.11"),
    "monitoring.from",
    /bound externally on 203\.0\.113\.11 rather than on nothing/,
  );
  breaking(
    "detects metrics that are served to the wrong networks",
    elaborate(),
    (plan) => (balancer(plan, "lb-ams").haproxy.metrics.from = ["0.0.0.0/0"]),
    "monitoring.from",
    /serves its metrics to 0\.0\.0\.0\/0 rather than to 203\.0\.113\.9/,
  );
});

describe("routing from a bind to a backend", () => {
  breaking(
    "detects a rule that routes to the wrong service",
    elaborate(),
    (plan) => (frontend(plan, "lb-ams", "https-in").rules[0]!.action = { backend: "web" }),
    "services.api.https",
    /is routed to the backend web rather than to the backend api/,
  );
  breaking(
    "detects a missing routing rule",
    elaborate(),
    (plan) =>
      drop(frontend(plan, "lb-ams", "https-in").rules, ({ action }) => "backend" in action && action.backend === "api"),
    "services.api.https",
    /is routed to nothing/,
  );
  breaking(
    "detects a routing rule that omits a VIP",
    elaborate(),
    (plan) =>
      drop(frontend(plan, "lb-ams", "https-in").rules[1]!.destinations!.addresses, (each) => each === "203.0.113.102"),
    "services.web.https",
    /is routed to nothing/,
  );
  breaking(
    "detects a redirect to the wrong port",
    elaborate(),
    (plan) => (frontend(plan, "lb-ams", "http-in").rules[0]!.action = { redirectToHttps: 443 }),
    "services.api.http",
    /a redirect to port 443 rather than to a redirect to port 8443/,
  );
  breaking(
    "detects a missing redirect",
    elaborate(),
    (plan) => (frontend(plan, "lb-ams", "http-in").rules[1]!.action = { backend: "web" }),
    "services.web.http",
    /the backend web rather than to a redirect/,
  );
});

describe("backends", () => {
  breaking(
    "detects a service without a backend",
    dualStack(),
    (plan) => drop(balancer(plan, "lb-dc1").haproxy.backends, ({ name }) => name === "web"),
    "services.web",
    /no backend/,
  );
  breaking(
    "detects a backend that belongs to no service",
    dualStack(),
    (plan) => {
      const { backends } = balancer(plan, "lb-dc1").haproxy;
      backends.push({ ...backends[0]!, name: "old" });
    },
    "(haproxy)",
    /the backend old belongs to no service/,
  );
  breaking(
    "detects two backends with the same name",
    dualStack(),
    (plan) => {
      const { backends } = balancer(plan, "lb-dc1").haproxy;
      backends.push(backends[0]!);
    },
    "(haproxy)",
    /two backends web/,
  );
  breaking(
    "detects a backend with the wrong mode",
    dualStack(),
    (plan) => (backend(plan, "lb-dc1", "web").mode = "tcp"),
    "services.web",
    /has mode tcp, but the service uses http/,
  );
  breaking(
    "detects a server that is missing from its backend",
    elaborate(),
    (plan) => drop(backend(plan, "lb-ams", "web").servers, ({ name }) => name === "acme-app-ams-2"),
    "services.web.servers",
    /lacks the servers acme-app-ams-2/,
  );
  breaking(
    "detects a backend server from the wrong group",
    elaborate(),
    (plan) => backend(plan, "lb-ams", "web").servers.push(backend(plan, "lb-ams", "api").servers[0]!),
    "services.web.servers",
    /acme-backend-ams-1, which is unexpected/,
  );
  breaking(
    "detects a backend server with the wrong address",
    elaborate(),
    (plan) => (backend(plan, "lb-ams", "web").servers[0]!.address = "192.0.2.99"),
    "services.web.servers",
    /at 192\.0\.2\.99:8080, but it is at/,
  );
  breaking(
    "detects a backend server with the wrong port",
    elaborate(),
    (plan) => (backend(plan, "lb-ams", "api").servers[0]!.port = 8080),
    "services.api.servers",
    /:8080, but it is at .*:9000/,
  );
  breaking(
    "detects an application server that is marked as a backup",
    elaborate(),
    (plan) => (backend(plan, "lb-ams", "web").servers[0]!.backup = true),
    "services.web.servers",
    /only a backup/,
  );
  breaking(
    "detects the wrong health check path",
    dualStack(),
    (plan) =>
      (backend(plan, "lb-dc1", "web").check = { kind: "http", path: "/", host: "www.example.com", ...HTTP_CHECK }),
    "services.web.healthCheck",
    /checks \/ rather than \/healthz/,
  );
});

describe("the database", () => {
  breaking(
    "detects a missing database backend",
    dualStack(),
    (plan) => drop(balancer(plan, "lb-dc1").haproxy.backends, ({ name }) => name === "database"),
    "database",
    /no backend for the database/,
  );
  breaking(
    "detects a database backend in HTTP mode",
    dualStack(),
    (plan) => (backend(plan, "lb-dc1", "database").mode = "http"),
    "database",
    /its backend has mode http/,
  );
  breaking(
    "detects a node that is missing from the database backend",
    dualStack(),
    (plan) => backend(plan, "lb-dc1", "database").servers.pop(),
    "database",
    /lacks the servers dev-db-dc3/,
  );
  breaking(
    "detects a database server with the wrong port",
    dualStack(),
    (plan) => (backend(plan, "lb-dc1", "database").servers[2]!.port = 3307),
    "database",
    /:3307, but it is at .*:3306/,
  );
  breaking(
    "detects a database health check on the wrong port",
    dualStack(),
    (plan) => Object.assign(backend(plan, "lb-dc1", "database").check, { port: 9201 }),
    "database",
    /checks it on port 9201/,
  );
  breaking(
    "detects a database health check that does not use the status service",
    dualStack(),
    (plan) => (backend(plan, "lb-dc1", "database").check = { kind: "tcp" }),
    "database",
    /by tcp, but the status service/,
  );
  breaking(
    "detects a database backend with two writers",
    dualStack(),
    (plan) => plan.loadBalancers.forEach(({ id }) => (backend(plan, id, "database").servers[1]!.backup = false)),
    "database",
    /do not agree on one writer: dev-db-dc1 and dev-db-dc2/,
  );
  breaking(
    "detects a database backend without a writer",
    dualStack(),
    (plan) => plan.loadBalancers.forEach(({ id }) => (backend(plan, id, "database").servers[0]!.backup = true)),
    "database",
    /do not agree on one writer: nobody/,
  );
  breaking(
    "detects load balancers that disagree on the writer",
    dualStack(),
    (plan) => {
      const [first, second] = backend(plan, "lb-dc3", "database").servers;
      [first!.backup, second!.backup] = [true, false];
    },
    "database",
    /dev-db-dc2 on lb-dc3; dev-db-dc1 on lb-dc2, lb-dc1/,
  );
  breaking(
    "detects that applications are given the wrong database port",
    dualStack(),
    (plan) => (plan.database!.port = 3307),
    "database",
    /look for it at 198\.51\.100\.1:3307, but it is at 198\.51\.100\.1:3306/,
  );
  breaking(
    "detects a node that is missing from the cluster's member list",
    dualStack(),
    (plan) => plan.database!.nodes.pop(),
    "database",
    /the member list is/,
  );
  breaking(
    "detects more than one bootstrap node",
    dualStack(),
    (plan) => plan.databases.forEach((node) => (node.founder = true)),
    "database",
    /exactly one node must bootstrap the cluster/,
  );
});
