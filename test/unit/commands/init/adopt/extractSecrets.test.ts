import assert from "node:assert/strict";
import { test } from "node:test";
import { splitConfigLines } from "../../../../../core/base/configLine.ts";
import { extractSecrets, listPossibleSecrets } from "../../../../../commands/init/adopt/extractSecrets.ts";

const listFlagged = (lines: string[]): string[] =>
  listPossibleSecrets(splitConfigLines("file", extractSecrets(lines.join("\n"), {}))).map(
    ({ line }) => lines[line - 1]!,
  );

test("ordinary scripts, health checks and headers are not suspected of holding a secret", () => {
  const lines = [
    'script "killall -0 haproxy" # the key check',
    'script "/usr/bin/pgrep -x redis-server"',
    'script "/usr/bin/systemctl is-active --quiet haproxy"',
    "script \"/bin/sh -c '[ -f /etc/keepalived/down ] && exit 1 || exit 0'\"",
    'script "/usr/bin/curl -sfk --max-time 1 https://localhost:6443/healthz"',
    'script "/usr/bin/curl -sf https://k8smaster01.example.com/healthz"',
    'script "</dev/tcp/127.0.0.1/80"',
    'script "/etc/keepalived/check_auth.sh 7443"',
    'script "/usr/bin/mysqladmin --password=hunter22 ping"',
    'notify_master "/etc/keepalived/notify.sh MASTER 203.0.113.100 eno16777736"',
    'notify_backup "/etc/keepalived/notify.sh --state=backup --vip=2001:db8::100"',
    "tcp-check send PING\\r\\n",
    "tcp-check send info\\ replication\\r\\n",
    "tcp-check send AUTH\\ hunter22\\r\\n",
    "tcp-check send-binary 3a000000",
    "option httpchk GET /auth/health HTTP/1.1\\r\\nHost:\\ auth.example.com",
    "http-check send meth GET uri /login ver HTTP/1.1 hdr Host localhost",
    "http-request set-header X-Forwarded-Proto https if { ssl_fc }",
    "http-request set-header X-Client-IP %[src]",
    "http-request set-header X-SSL-Client-Verify %[ssl_c_verify]",
    "http-request set-header X-SSL-Client-SHA1 %{+Q}[ssl_c_sha1,hex]",
    "http-request set-header X-Auth-User %[http_auth_user]",
    "http-request set-header X-Api-Key hunter22",
    "http-request add-header X-Environment production if has_token",
    "acl ajax hdr(X-Requested-With) -i XMLHttpRequest",
    "acl has_token hdr(x-auth-token) -m found",
  ];
  assert.deepEqual(listFlagged(lines), []);
});

test("random words, named secrets, webhooks and database logins are", () => {
  const lines = [
    'notify_master "/usr/local/bin/move-ip 203.0.113.100 4f9c2e7ab1d04c55"',
    'notify_master "/usr/local/bin/move-ip --token opensesame"',
    'notify_fault "/usr/bin/curl -d down https://chat.example.com/hooks/opensesame"',
    'script "/usr/bin/clustercheck monitor opensesame"',
    'script "/usr/bin/mysqladmin --password=hunter22 ping s3condSecr3t"',
    'tcp-check send "PASS opensesame\\r\\n"',
    "http-check send hdr X-Probe qTzWvLkRmXaPbNcYdE",
    "http-request set-header X-Gate 7d1e0b9a44f3",
    "acl from_cdn req.hdr(X-Origin-Verify) opensesame",
  ];
  assert.deepEqual(listFlagged(lines), lines);
});
