// Checks that cairn waits at least as long as etcd. Each case withholds a response, and measures the time from an event
// that precedes the request until the program gives up. A slow machine can only lengthen that time, so the same lower
// bound is asserted for both programs, and there is no upper bound. The silent peer is the only one, so its response is
// needed. The tests in src/member/cluster cover the shorter wait after enough other peers have responded.

import { afterAll, describe, expect, test } from "bun:test";
import { createServer } from "node:net";
import { TEST_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { freePort, spawnMember } from "../../support/reference-etcd.ts";
import { newDirectory, removeServerDirectories } from "../../support/server-process.ts";
import { until } from "../../support/until.ts";
import { TwoMembers } from "./two-members.ts";

/** Timers may fire slightly early. */
const TOLERANCE_MS = 100;
const VERSION = '{"etcdserver":"3.5.0","etcdcluster":"3.5.0","cairn":"0.3.0"}';

const cleanups = [];

/**
 * Starts a member whose only peer responds to everything but requests for `heldPath`. `waitedMs` resolves when the member
 * has closed the first of those, or has kept it open for `boundMs`.
 */
async function startBesideSilentPeer(kind, state, heldPath, boundMs, flags = []) {
  const ports = { client: await freePort(), peer: await freePort() };
  const peerPort = await freePort();
  const [own, other] = [ports.peer, peerPort].map((port) => `http://127.0.0.1:${port}`);
  const pages = {
    "/members": `[{"id":5,"peerURLs":["${own}"]},{"id":9,"name":"o","peerURLs":["${other}"]}]`,
    "/version": VERSION,
    "/downgrade/enabled": "false",
  };
  const waited = Promise.withResolvers();
  // A new cluster is probed once before the member listens. That response is optional.
  let skippedCount = state === "new" ? 1 : 0;
  let isHolding = false;
  const spawnedMs = performance.now();
  let respondedMs;
  const server = createServer((socket) => {
    socket.on("error", () => {});
    socket.once("data", (head) => {
      const path = head.toString().split(" ")[1];
      if (!heldPath.test(path)) {
        const status = path in pages ? "200 OK" : "404 Not Found";
        respondedMs ??= performance.now();
        socket.end(`HTTP/1.0 ${status}\r\nX-Etcd-Cluster-Id: 1\r\n\r\n${pages[path] ?? ""}`);
      } else if (skippedCount-- > 0) {
        respondedMs = performance.now();
        socket.destroy();
      } else if (!isHolding) {
        isHolding = true;
        const sinceMs = respondedMs ?? spawnedMs;
        const finish = () => waited.resolve(performance.now() - sinceMs);
        socket.on("close", finish);
        setTimeout(finish, boundMs).unref();
      }
    });
  });
  await new Promise((resolve) => server.listen(peerPort, "127.0.0.1", resolve));
  const cluster = [`--initial-cluster=m1=${own},o=${other}`, `--initial-cluster-state=${state}`];
  const member = spawnMember({ kind, flags: [...cluster, ...flags] }, newDirectory(), ports);
  cleanups.push(
    () => member.kill(),
    () => server.close(),
  );
  return { member, waitedMs: waited.promise };
}

long.needs("etcd").describe("differential: timeouts", () => {
  afterAll(async () => {
    await Promise.all(cleanups.splice(0).map((cleanup) => cleanup()));
    removeServerDirectories();
  });

  describe.each(["etcd", "cairn"])("%s", (kind) => {
    const STREAM = /^\/(raft\/stream|cairn)/;
    test.concurrent.each([
      ["the member list", /^\/members/, 10_000, []],
      ["the version", /^\/version/, 7000, []],
      [
        "the version with a long election timeout",
        /^\/version/,
        13_000,
        ["--election-timeout=4000"],
      ],
      ["a Raft connection", STREAM, 5000, []],
    ])(
      "a joining member waits for %s",
      async (_, path, boundMs, flags) => {
        const { waitedMs } = await startBesideSilentPeer(kind, "existing", path, boundMs, flags);
        expect(await waitedMs).toBeGreaterThan(boundMs - TOLERANCE_MS);
      },
      TEST_MS,
    );

    test.concurrent(
      "a stopping member gives a write without quorum its whole request timeout",
      async () => {
        const cluster = new TwoMembers(kind);
        cleanups.push(() => cluster.remove());
        await cluster.startFirst();
        await cluster.addSecond();
        const { first, second } = cluster;
        await second.kill();
        const metrics = async () => (await fetch(`${first.url}/metrics`)).text();
        await until(async () => /^etcd_server_has_leader 0/m.test(await metrics()));
        const startMs = performance.now();
        let waitedMs = 0;
        const put = cluster.post(first, "kv/put", { key: btoa("k") }).then(() => {
          waitedMs = performance.now() - startMs;
        });
        const started = /^grpc_server_started_total\{grpc_method="Put".* 1$|proposals_pending 1$/m;
        await until(async () => waitedMs > 0 || started.test(await metrics()));
        await Promise.all([first.stop(), put]);
        expect(waitedMs).toBeGreaterThan(7000 - TOLERANCE_MS);
      },
      TEST_MS,
    );
  });

  test.concurrent(
    "cairn waits for a member of a new cluster as long as etcd waits for a Raft connection",
    async () => {
      const { waitedMs } = await startBesideSilentPeer("cairn", "new", /^\/members/, 5000);
      expect(await waitedMs).toBeGreaterThan(5000 - TOLERANCE_MS);
    },
    TEST_MS,
  );

  test.concurrent(
    "cairn names the request that timed out, where etcd reports an incompatible version",
    async () => {
      const { member } = await startBesideSilentPeer("cairn", "existing", /^\/version/, 0);
      expect(await member.exited).toBe(1);
      expect(member.log()).toMatch(/cannot fetch the cluster version.*\/version: i\/o timeout/);
      expect(member.log()).not.toContain("incompatible");
    },
    TEST_MS,
  );
});
