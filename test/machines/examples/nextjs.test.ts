import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { RENDERED_VIPS } from "../harness/rendered.ts";
import { NextjsSite } from "./nextjsSite.ts";

const SITE_URL = `http://${RENDERED_VIPS[0]!}`;
const POSTS = 100;

const site = new NextjsSite();
before(() => site.boot());
after(() => site.close());

async function request(path: string, ...options: string[]): Promise<string> {
  const { code, stdout, stderr } = await site.run(["curl", "-fsS", "-m", "60", ...options, SITE_URL + path]);
  assert.equal(code, 0, stderr);
  return stdout;
}

const readServer = (page: string): string => /Served by ([\w-]+)/.exec(page)![1]!;

test("a form from one Next.js server can be posted to any other, and its scripts are served", async (t) => {
  t.diagnostic(await site.deploy("Notes"));
  const routes = new Set<string>();
  for (let number = 0; number < POSTS; number++) {
    const page = await request("/");
    const [action] = /\$ACTION_ID_\w+/.exec(page)!;
    const answer = await request("/", "-F", `${action}=`, "-F", `body=note ${number}`, "-H", `Origin: ${SITE_URL}`);
    if (readServer(answer) !== readServer(page)) routes.add(readServer(answer));
  }
  assert.equal(routes.size, 3, "every server took a post from another server's page");
  const page = await request("/");
  assert.equal(page.match(/<li>note \d+<\/li>/g)?.length, POSTS);
  const [script] = /\/_next\/static\/[^"]+\.js/.exec(page)!;
  assert.match(await request(script, "-I"), /content-type: \w+\/javascript/i);
});
