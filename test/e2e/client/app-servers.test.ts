// A program that calls `open` under Vite's reloading and PM2's cluster mode.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { realpathSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePort } from "../../support/cluster/ports.ts";
import { describeOnLoopback } from "../../support/loopback-only.ts";
import { long, needs } from "../../support/marks.ts";
import { until } from "../../support/until.ts";
import { createProject, membersOf } from "../../support/user-project.ts";

const viteModule = (version) => `
  import { open } from "cairn-kv";
  const stores = [await open("./vite-store"), await open(":memory:")];
  setInterval(() => stores[0].get("loads", { timeout: "1m" }), 50);
  const loads = await Promise.all(stores.map((kv) => kv.increment("loads", 1, { timeout: "1m" })));
  export const state = { version: ${version}, loads };`;

// With `noExternal`, a full reload evaluates the library again too.
const viteConfig = `export default {
  ssr: { noExternal: ["cairn-kv"] },
  plugins: [{ name: "app", configureServer(server) {
    server.watcher.on("change", (path) => path.endsWith("app.js") && server.moduleGraph.invalidateAll());
    server.middlewares.use(async (request, response) =>
      response.end(JSON.stringify((await server.ssrLoadModule("/app.js")).state)));
  } }],
};`;

const pm2Program = (port) => `
  import { createServer } from "node:http";
  import { open } from "cairn-kv";
  const kv = await open("./pm2-store", { timeout: "1m" });
  createServer(async (request, response) => {
    const count = request.url === "/count" ? await kv.increment("count") : 0;
    response.end(JSON.stringify({ pid: process.pid, count }));
  }).listen(${port}, "127.0.0.1");`;

async function request(port, path = "/") {
  return (await fetch(`http://127.0.0.1:${port}${path}`, { keepalive: false })).json();
}

function defineTests() {
  let project;
  beforeAll(async () => {
    project = await createProject();
  });
  afterAll(() => rmSync(project, { recursive: true }));

  test("a module that Vite reloads gets the stores that it had", async () => {
    const [port, store] = [await freePort(), join(project, "vite-store")];
    const save = (version) => writeFileSync(join(project, "app.js"), viteModule(version));
    writeFileSync(join(project, "vite.config.mjs"), viteConfig);
    save(1);
    const command = ["node", realpathSync(Bun.which("vite")), "--host=127.0.0.1", `--port=${port}`];
    const vite = Bun.spawn(command, { cwd: project, stdin: "pipe", stdout: "ignore" });
    try {
      await until(() => request(port).catch(() => false));
      const members = membersOf(store);
      expect(members).toHaveLength(1);
      for (const version of [2, 3, 4]) {
        // Vite's watcher drops a change that closely follows another, so the file is saved until it is noticed.
        await until(async () => {
          if ((await request(port)).version === version) return true;
          save(version);
          return false;
        });
        const { loads } = await request(port);
        expect(loads[0]).toBeGreaterThanOrEqual(version);
        expect(loads[1]).toBe(loads[0]);
        expect(membersOf(store)).toEqual(members);
      }
    } finally {
      vite.kill("SIGKILL");
    }
    await until(() => membersOf(store).length === 0);
  });

  test("the workers of PM2's cluster mode share a counter, also after a reload", async () => {
    const [port, store] = [await freePort(), join(project, "pm2-store")];
    writeFileSync(join(project, "server.mjs"), pm2Program(port));
    const env = {
      ...process.env,
      PM2_HOME: join(project, "pm2"),
      // These turn off the version checks of the first run and of the daemon.
      PM2_DISCRETE_MODE: "true",
      PM2_DISABLE_VERSION_CHECK: "true",
      PM2_NO_INTERACTION: "true",
    };
    const pm2 = async (...args) => {
      const child = Bun.spawn(["pm2", ...args], { cwd: project, env, stdout: "ignore" });
      expect(await child.exited).toBe(0);
    };
    const workers = new Set();
    let total = 0;
    const countUntil = async (workerCount) => {
      await until(() => request(port).catch(() => false));
      await until(async () => {
        const { pid, count } = await request(port, "/count");
        expect(count).toBe(++total);
        return workers.add(pid).size === workerCount && total >= 10 * workerCount;
      });
      await until(() => membersOf(store).length === 1);
    };
    try {
      await pm2("start", "server.mjs", "-i", "2");
      await countUntil(2);
      await pm2("reload", "server");
      await countUntil(4);
    } finally {
      await pm2("kill");
    }
    await until(() => membersOf(store).length === 0);
  });
}

long.describe("open", () =>
  needs("pm2").describe("under", () =>
    describeOnLoopback(import.meta.path, "application servers", defineTests),
  ),
);
