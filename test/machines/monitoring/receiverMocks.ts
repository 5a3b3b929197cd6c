/*
 * A program that mocks each receiver on loopback, and prints one line of JSON for each message. Like the real service,
 * a mock refuses a wrong secret, and a message that is not in the vendor's documented format.
 *
 * Usage: receiverMocks.ts KEY_AND_CERTIFICATE
 */
import { readFileSync } from "node:fs";
import { createServer as createHttpsServer } from "node:https";
import { createServer, type Socket } from "node:net";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { TLSSocket } from "node:tls";
import { z } from "zod";
import { MOCK_SETTINGS as SETTINGS, type MockMessage } from "./mockSettings.ts";

const upTo = (length: number) => z.string().min(1).max(length);
const optionalUrl = z.union([z.url(), z.literal("")]).optional();

const MOCKS: Record<string, { url: string; format: z.ZodType; status?: number; answer?: string }> = {
  heartbeat: { url: SETTINGS.heartbeat, format: z.object({}) },
  webhook: {
    url: SETTINGS.webhook,
    format: z.object({ version: z.literal("4"), alerts: z.array(z.object({ labels: z.object({}) })).length(1) }),
  },
  slack: {
    url: SETTINGS.slack,
    format: z.object({
      attachments: z
        .array(
          z.object({
            fallback: upTo(1024),
            // The three control characters must be escaped, and no other entity is decoded.
            text: upTo(8000).regex(/^([^&<>]|&(amp|lt|gt);)*$/),
            color: z.enum(["good", "warning", "danger"]),
          }),
        )
        .min(1),
    }),
    answer: "ok",
  },
  discord: {
    url: SETTINGS.discord,
    format: z.object({
      content: z.string().max(2000),
      embeds: z
        .array(z.object({ title: upTo(256), description: upTo(4096), color: z.int() }))
        .min(1)
        .max(10),
    }),
    status: 204,
  },
  teams: {
    url: SETTINGS.teams,
    format: z.object({
      type: z.literal("message"),
      attachments: z
        .array(
          z.object({
            contentType: z.literal("application/vnd.microsoft.card.adaptive"),
            content: z.object({
              type: z.literal("AdaptiveCard"),
              version: z.string().regex(/^1\.\d$/),
              body: z.array(z.object({ type: z.literal("TextBlock"), text: upTo(28_000) })).min(1),
            }),
          }),
        )
        .min(1),
    }),
    status: 202,
  },
  telegram: {
    url: `https://api.telegram.org/bot${SETTINGS.telegram.token}/sendMessage`,
    // With a `parse_mode`, Telegram would refuse the unescaped text.
    format: z.object({
      chat_id: z.literal(String(SETTINGS.telegram.chatId)),
      text: upTo(4096),
      parse_mode: z.never().optional(),
    }),
    answer: JSON.stringify({ ok: true, result: { message_id: 1, date: 1, chat: { id: SETTINGS.telegram.chatId } } }),
  },
  pagerduty: {
    url: "https://events.pagerduty.com/v2/enqueue",
    format: z.object({
      routing_key: z.literal(SETTINGS.pagerduty),
      event_action: z.enum(["trigger", "resolve"]),
      dedup_key: upTo(255),
      client_url: optionalUrl,
      payload: z.object({
        summary: upTo(1024),
        source: upTo(255),
        severity: z.enum(["critical", "error", "warning", "info"]),
      }),
    }),
    status: 202,
  },
  pushover: {
    url: "https://api.pushover.net/1/messages.json",
    format: z.object({
      token: z.literal(SETTINGS.pushover.token),
      user: z.literal(SETTINGS.pushover.userKey),
      title: upTo(250),
      message: upTo(1024),
      url: optionalUrl,
      priority: z.enum(["-2", "-1", "0", "1", "2"]),
    }),
    answer: '{"status":1}',
  },
};

const pem = readFileSync(process.argv[2]!);
const print = (message: MockMessage): void => console.log(JSON.stringify(message));

createHttpsServer({ key: pem, cert: pem }, (request, response) => {
  void text(request).then((content) => {
    const { origin, pathname, searchParams } = new URL(`https://${request.headers.host!}${request.url!}`);
    const [receiver, mock] = Object.entries(MOCKS).find(([, { url }]) => url === origin + pathname) ?? [];
    if (!receiver || !mock || request.method !== "POST") return response.writeHead(404).end();
    const isJson = request.headers["content-type"]?.startsWith("application/json");
    const body: unknown = isJson ? JSON.parse(content) : Object.fromEntries(searchParams);
    const error = mock.format.safeParse(body).error?.message;
    print({ receiver, text: JSON.stringify(body), error });
    return response.writeHead(error ? 400 : (mock.status ?? 200)).end(mock.answer);
  });
}).listen(443, "127.0.0.1");

/** A submission server, which demands STARTTLS and then a login. */
function serveSmtp(socket: Socket): void {
  const login = Buffer.from(`\0${SETTINGS.email.user}\0${SETTINGS.email.password}`).toString("base64");
  const lines = createInterface({ input: socket.on("error", () => undefined), crlfDelay: Infinity });
  let [state, mail] = ["anonymous", ""];
  const checkLogin = (given: string): string => {
    state = given === login ? "authenticated" : "anonymous";
    return given === login ? "235 OK" : "535 Authentication failed";
  };
  const answer = (line: string): string | undefined => {
    const [verb, , argument] = line.split(" ");
    if (state === "challenged") return checkLogin(line);
    if (state === "data") {
      mail += `${line}\n`;
      if (line !== ".") return undefined;
      print({ receiver: "email", text: mail.replaceAll("=\n", "") });
      state = "authenticated";
      return "250 OK";
    }
    if (verb === "EHLO") return `250-mock\r\n250 ${socket instanceof TLSSocket ? "AUTH PLAIN" : "STARTTLS"}`;
    if (verb === "QUIT") return "221 Bye";
    if (verb === "AUTH" && argument) return checkLogin(argument);
    if (verb !== "AUTH" && state === "anonymous") return "530 Authentication required";
    state = verb === "AUTH" ? "challenged" : verb === "DATA" ? "data" : state;
    return { challenged: "334 ", data: "354 Go on" }[state] ?? "250 OK";
  };
  lines.on("error", () => undefined);
  lines.on("line", (line) => {
    const reply = line === "STARTTLS" ? "220 Go on" : answer(line);
    if (reply) socket.write(`${reply}\r\n`);
    if (line !== "STARTTLS") return;
    lines.close();
    serveSmtp(new TLSSocket(socket, { isServer: true, key: pem, cert: pem }));
  });
}

createServer((socket) => {
  socket.write("220 mock\r\n");
  serveSmtp(socket);
}).listen(SETTINGS.email.port, "127.0.0.1");
