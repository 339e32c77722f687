// Runs the fetch transport in workerd, in Vercel's edge runtime and in Chromium, against three members that fail.
// CAIRN_EDGE_RUNS chooses other combinations, such as "edge-etcd".
import { expect } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startCluster } from "../../../src/client/embed/testing/index.ts";
import { connect } from "../../../src/client/public/index.ts";
import { Cluster } from "../../bench/compare/cluster.ts";
import { long, needs } from "../../support/marks.ts";
import { installPackage, RUNTIMES } from "./edge-runtimes.ts";
import { FlakyProxy } from "./flaky-proxy.ts";

const DEFAULT_RUNS = "workerd-cairn,chromium-cairn,edge-etcd";
const ROOT = { user: "root", password: "secret" };

async function enableAuthentication({ urls }) {
  await using kv = connect(urls);
  const { etcd } = kv;
  await etcd.userAdd({ name: ROOT.user, password: ROOT.password });
  await etcd.userGrantRole({ user: ROOT.user, role: "root" });
  await etcd.authEnable();
}

async function leaderOf({ urls }) {
  for (const [at, url] of urls.entries()) {
    await using kv = connect(url, ROOT);
    const { leader, header } = await kv.etcd.status();
    if (leader === header.member_id) return at;
  }
  return 0;
}

async function cause(cluster, path) {
  const [, fault, member] = path.split("/");
  if (fault === "heal") await cluster.heal();
  else if (member) await cluster[fault](member === "leader" ? await leaderOf(cluster) : +member);
}

const CLUSTERS = {
  async cairn(_directory, origin) {
    const cluster = await startCluster({ flags: { cors: origin, "bcrypt-cost": 4 } });
    // Every member is killed once, so that the one in use is among them.
    const faults = ["kill/leader", "kill/0", "kill/1", "kill/2", "cut/leader", "pause/leader"];
    return { cluster, faults };
  },
  async etcd(directory) {
    const members = await Cluster.start("etcd", 3, join(directory, "etcd"), null);
    const cluster = {
      urls: members.urls,
      pause: (at) => process.kill(members.pids[at], "SIGSTOP"),
      kill: (at) => process.kill(members.pids[at], "SIGKILL"),
      heal: () => Bun.spawnSync(["kill", "-CONT", ...members.pids.map(String)]),
      stop: () => members.stop(),
    };
    return {
      cluster,
      faults: ["pause/leader", "kill/leader"],
    };
  },
};

long.describe("cairn-kv/client over fetch", () => {
  for (const run of (process.env.CAIRN_EDGE_RUNS ?? DEFAULT_RUNS).split(",")) {
    const [name, kind] = run.split("-");
    const servers = kind === "etcd" ? ["etcd"] : [];
    needs({ [name]: Boolean(RUNTIMES[name].program) }, ...servers).test.concurrent(
      run,
      async () => {
        await using stack = new AsyncDisposableStack();
        const directory = mkdtempSync(join(tmpdir(), "cairn-edge-"));
        stack.defer(() => rmSync(directory, { recursive: true }));
        const server = Bun.serve({
          hostname: "127.0.0.1",
          port: 0,
          idleTimeout: 0,
          async fetch({ url }) {
            const { pathname } = new URL(url);
            if (pathname.startsWith("/lose-response/"))
              proxy.lostText = `"revision":"${pathname.split("/")[2]}"`;
            else await cause(cluster, pathname);
            return new Response("done");
          },
        });
        stack.defer(() => server.stop(true));
        const control = server.url.origin;
        const { cluster, faults } = await CLUSTERS[kind](directory, control);
        stack.defer(() => cluster.stop());
        const { urls } = cluster;
        const proxy = await FlakyProxy.start(urls[0]);
        stack.defer(() => proxy.stop());
        await installPackage(directory);
        const settings = {
          urls,
          proxy: proxy.url,
          control,
          faults,
          credentials: ROOT,
          hasIdempotencyKeys: kind !== "etcd",
          isEtcd: kind === "etcd",
        };
        const runtime = stack.use(await RUNTIMES[name].start(directory, settings));

        expect(await runtime.run("a write whose response is lost is applied once")).toBe("ok");
        expect(await runtime.run("the same holds with a custom fetch")).toBe("ok");
        expect(await runtime.run("more watches and locks than a browser has connections")).toBe(
          "ok",
        );
        await enableAuthentication(cluster);
        expect(await runtime.run("the same holds with a login")).toBe("ok");
        // Concurrent requests of a Worker share the client, and all of them need the login.
        const calls = "reads, writes and transactions";
        const together = [calls, calls, "a short lease is renewed"].map(runtime.run);
        expect(await Promise.all(together)).toEqual(["ok", "ok", "ok"]);
        expect(await runtime.run("keys with parts are loaded in batches")).toBe("ok");
        expect(await runtime.run("a view follows its prefix")).toBe("ok");
        const rivals = Array(12).fill("a transaction contends with those of other requests");
        expect(await Promise.all(rivals.map(runtime.run))).toEqual(Array(12).fill("ok"));
        expect(await runtime.run("a watch, a lease and a lock survive faults")).toBe("ok");
      },
    );
  }
});
