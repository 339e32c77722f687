// A holder counts the life of its lease from the latest renewal, which must hold through a change of the leader.
import { expect } from "bun:test";
import { startCluster } from "../../../src/client/embed/testing/index.ts";
import { connect } from "../../../src/client/public/index.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { FlakyProxy } from "./flaky-proxy.ts";

async function leaderOf({ urls }) {
  for (const [at, url] of urls.entries()) {
    await using kv = connect(url);
    const { leader, header } = await kv.etcd.status();
    if (leader === header.member_id) return at;
  }
  return 0;
}

long.needs("POSIX").test.each(["kill", "pause", "cut"])(
  "a holder that is cut off learns of its loss before its key is deleted (%s the leader)",
  async (fault) => {
    await using cluster = await startCluster();
    await using running = new AsyncDisposableStack();
    const proxies = await Promise.all(cluster.urls.map(FlakyProxy.start));
    const holder = running.use(
      connect(
        proxies.map(({ url }) => url),
        { timeout: WAIT_MS },
      ),
    );
    for (const proxy of proxies) running.defer(() => proxy.stop());
    const leader = await leaderOf(cluster);
    const others = cluster.urls.filter((_, at) => at !== leader);
    const observer = running.use(connect(others, { timeout: WAIT_MS }));

    const lock = await holder.lock("job", { ttl: "6s" });
    for (const proxy of proxies) Object.assign(proxy, { isDown: true }).freeze();
    await cluster[fault](leader);
    for await (const { type } of observer.watch("job/", { after: lock.token })) {
      expect([type, lock.signal.aborted]).toEqual(["delete", true]);
      break;
    }
  },
);
