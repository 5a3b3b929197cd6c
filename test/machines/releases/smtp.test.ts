import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { buildAptArchive } from "../../cloud/examples/downloads.ts";
import { AppUnderTest } from "../harness/appUnderTest.ts";
import { assertDone } from "../harness/databases.ts";
import { Site } from "../harness/site.ts";

const PASSWORD = "it's a $ecret";

/** aiosmtpd with STARTTLS on port 587 and implicit TLS on port 465. Both record each login and message. */
const RELAY = `import signal, ssl
from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult
tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
tls.load_cert_chain("/root/relay.crt", "/root/relay.key")
class Handler:
    async def handle_DATA(self, server, session, mail):
        with open("/root/mail", "w") as file:
            print(*map(bytes.decode, session.auth_data), mail.mail_from, *mail.rcpt_tos, file=file)
        return "250 OK"
options = dict(hostname="127.0.0.1", server_hostname="relay", authenticator=lambda *all: AuthResult(success=True, auth_data=all[-1]))
Controller(Handler(), port=587, tls_context=tls, require_starttls=True, **options).start()
Controller(Handler(), port=465, ssl_context=tls, auth_require_tls=False, **options).start()
signal.pause()`;

let site: Site;
before(() => (site = Site.open()));
after(() => site.close());

test("mail() logs in to the relay over TLS, once its certificate is trusted", async () => {
  const app = await AppUnderTest.boot(site, "php", await buildAptArchive(["python3-aiosmtpd"]));
  await app.machine.run("cat >/root/relay.py", RELAY);
  await app.machine.output(`set -e; cd /root; dpkg -i /archive/*.deb
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=relay -addext subjectAltName=IP:127.0.0.1 -keyout relay.key -out relay.crt
    systemd-run -q python3 /root/relay.py`);
  const smtp = { host: "127.0.0.1", from: "shop@example.com", user: "shop user" };
  const files = { "index.php": "", "send.php": '<?php var_export(mail("$_GET[to]@example.com", "Hi", "Text"));' };
  const secrets = { SMTP_PASSWORD: PASSWORD };
  assertDone(await app.deploy({ smtp, secrets }, files));
  assert.equal(await app.request("/send.php?to=nobody"), "false");
  await app.machine.output("cat /root/relay.crt >>/etc/ssl/certs/ca-certificates.crt");
  for (const port of [587, 465]) {
    assertDone(await app.deploy({ smtp: { ...smtp, port }, secrets }, files));
    assert.equal(await app.request(`/send.php?to=${port}`), "true", await app.machine.output("journalctl -n 20"));
    assert.equal(
      await app.machine.output("cat /root/mail"),
      `shop user ${PASSWORD} shop@example.com ${port}@example.com`,
    );
  }
});
