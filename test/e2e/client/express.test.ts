// Runs the stores in examples/express under the real middleware, on a member in simulated time.
import { afterEach, beforeEach, expect, setSystemTime, test } from "bun:test";
import { once } from "node:events";
import { cpSync, existsSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EtcdClient, MemberCaller } from "../../../src/client/index.ts";
import { Kv } from "../../../src/client/public/index.ts";
import { MemberWorld } from "../../../src/server/testing/member-world.ts";
import { needs } from "../../support/marks.ts";
import { repositoryDirectory } from "../../support/reference.ts";

const PACKAGES = join(repositoryDirectory, ".reference/checkers/express/node_modules");

needs({ express: existsSync(PACKAGES) }).describe("Express, which .ci/checkers installs", () => {
  let project, load, world, kv, app, server;

  beforeEach(async () => {
    project = mkdtempSync(join(tmpdir(), "cairn-express-"));
    cpSync(join(repositoryDirectory, "examples/express"), project, { recursive: true });
    symlinkSync(PACKAGES, join(project, "node_modules"));
    load = createRequire(join(project, "app.js"));
    world = new MemberWorld().start();
    kv = new Kv(new EtcdClient(new MemberCaller(world.member.api, world.clock)));
    app = load("express")();
    server = app.listen(0, "127.0.0.1");
    await once(server, "listening");
    advance(0);
  });

  afterEach(() => {
    setSystemTime();
    server.close();
    world.stop();
    rmSync(project, { recursive: true });
  });

  function advance(ms) {
    world.run(ms);
    setSystemTime(world.clock.wallMs());
  }

  async function get(path, cookie = "") {
    const url = `http://127.0.0.1:${server.address().port}${path}`;
    const response = await world.complete(fetch(url, { headers: { cookie } }));
    return {
      status: response.status,
      headers: response.headers,
      text: await world.complete(response.text()),
    };
  }

  function limit(options) {
    const store = new (load("./rate-limit-store.mjs").RateLimitStore)(kv);
    app.use(load("express-rate-limit").rateLimit({ store, ...options }));
    app.get("/", (_request, response) => response.send("ok"));
    return store;
  }

  test("a limit of five a second allows four a second, and rejects a burst", async () => {
    limit({ windowMs: 1000, limit: 5 });
    const statuses = [];
    for (let call = 0; call < 18; call++) {
      statuses.push((await get("/")).status);
      if (call < 12) advance(260);
    }
    expect(statuses).toEqual([...Array(17).fill(200), 429]);
  });

  test("Retry-After is the rest of the window", async () => {
    limit({ windowMs: 60_000, limit: 1 });
    await get("/");
    advance(20_500);
    expect((await get("/")).headers.get("retry-after")).toBe("40");
  });

  test("a decrement after the window locks nobody out", async () => {
    await world.complete(limit({ windowMs: 1000, limit: 1 }).decrement("127.0.0.1"));
    const statuses = [];
    for (const ms of [0, 0, 0, 1010]) {
      advance(ms);
      statuses.push((await get("/")).status);
    }
    expect(statuses).toEqual([200, 200, 429, 200]);
  });

  test("a session lasts while it is used, and ends when it is idle or destroyed", async () => {
    const store = new (load("./session-store.mjs").SessionStore)(kv);
    const options = {
      store,
      secret: "test",
      resave: false,
      saveUninitialized: false,
      rolling: true,
      cookie: { maxAge: 10_000 },
    };
    app.use(load("express-session")(options));
    app.get("/login", ({ session }, response) => {
      session.user = "ann";
      response.end();
    });
    app.get("/user", ({ session }, response) => response.send(session.user ?? "nobody"));
    app.get("/logout", ({ session }, response) => session.destroy(() => response.end()));
    const logIn = async () => (await get("/login")).headers.get("set-cookie").split(";")[0];

    const cookie = await logIn();
    const users = [];
    for (const ms of [9000, 9000, 9000, 10_100]) {
      advance(ms);
      users.push((await get("/user", cookie)).text);
    }
    expect(users).toEqual(["ann", "ann", "ann", "nobody"]);
    const next = await logIn();
    expect((await get("/user", next)).text).toBe("ann");
    await get("/logout", next);
    expect((await get("/user", next)).text).toBe("nobody");
  });
});
