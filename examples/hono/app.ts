// A web application with sessions. `bun build --compile app.ts` turns it and its store into one file.
import { open } from "cairn-kv";
import { Hono } from "hono";
import { deleteCookie, getCookie, setCookie } from "hono/cookie";

interface Session {
  readonly user: string;
}

const kv = await open(process.env.STORE ?? "./store", { history: "1m" });
const sessions = kv.namespace("sessions/");
const app = new Hono();

// A real application checks a password here, and sets `secure` on the cookie.
app.post("/login/:user", async (c) => {
  const id = crypto.randomUUID();
  await sessions.put([id], { json: { user: c.req.param("user") } }, { ttl: "30m" });
  setCookie(c, "session", id, { httpOnly: true, sameSite: "Lax" });
  return c.body(null, 204);
});

app.get("/", async (c) => {
  const id = getCookie(c, "session");
  // Each request gives the session another 30 minutes.
  const session = id ? (await sessions.refresh([id]))?.json<Session>() : undefined;
  return session ? c.text(`Hello, ${session.user}\n`) : c.text("Please log in\n", 401);
});

app.post("/logout", async (c) => {
  const id = deleteCookie(c, "session");
  if (id) await sessions.delete([id]);
  return c.body(null, 204);
});

const { HOST: hostname = "127.0.0.1", PORT: port = "3000" } = process.env;
const server = Bun.serve({ hostname, port, fetch: app.fetch });
console.log(`listening on ${server.url}`);

for (const signal of ["SIGINT", "SIGTERM"]) {
  process.once(signal, async () => {
    await server.stop();
    await kv.close();
  });
}
