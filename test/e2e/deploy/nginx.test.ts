// Three members behind nginx, with the shipped configuration and with nginx's defaults, while a follower is frozen.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { type Cluster, startCluster } from "../../../src/client/embed/testing/index.ts";
import { connect } from "../../../src/client/public/index.ts";
import { long, needs } from "../../support/marks.ts";
import { SHIPPED, startNginx as start } from "../../support/nginx.ts";
import { until } from "../../support/until.ts";

const DEFAULTS = `
  upstream cairn { server 10.0.0.1:2379; server 10.0.0.2:2379; server 10.0.0.3:2379; }
  server { listen 127.0.0.1:8379; location / { proxy_pass http://cairn; } }`;
/** Enough concurrent requests for several to reach each member. */
const TURNS = [1, 2, 3, 4, 5, 6, 7, 8, 9];

let cluster: Cluster;
const proxies = new AsyncDisposableStack();

/** Starts nginx in front of the cluster, and returns its URL. */
async function startNginx(configuration: string, urls = cluster.urls): Promise<string> {
  return proxies.use(await start(configuration, urls)).url;
}

/** Prepares the JavaScript client's leases and watches, and returns the check to run while the member is frozen. */
async function prepareClient(url: string): Promise<() => Promise<void>> {
  const renewed = new Set<unknown>();
  const observed = async (target: string, init: RequestInit) => {
    const response = await fetch(target, init);
    if (response.ok && target.includes("/keepalive")) renewed.add(init.body);
    return response;
  };
  const kv = connect(url, { fetch: observed, namespace: `${url}/`, timeout: "1m" });
  const leases = await Promise.all(TURNS.map(() => kv.lease("30s")));
  const { revision } = await kv.put("start", "", { ttl: "1h" });
  const watches = TURNS.map(() => kv.watch("start", { after: revision - 1 }));
  await Promise.all(watches.map((each) => each.next()));
  return async () => {
    renewed.clear();
    await Promise.all(
      TURNS.map(async (turn) => {
        await kv.put(`keys/${turn}`, "v");
        await kv.increment("count");
        expect(await kv.refresh("start")).toMatchObject({ key: "start" });
        expect(await kv.get(`keys/${turn}`)).toMatchObject({ version: 1 });
      }),
    );
    await kv.put("start", "again");
    for (const each of watches) expect((await each.next()).value!.entry.value).toBe("again");
    // The lease of "start" counts too.
    await until(() => renewed.size > leases.length);
    expect(leases.filter(({ signal }) => signal.aborted)).toEqual([]);
    expect((await kv.get("count"))!.value).toBe(`${TURNS.length}`);
    await kv.close();
  };
}

/** Sends requests as a client without retries of its own would. */
async function checkPlainRequests(url: string): Promise<void> {
  const send = async (method: string, path: string, key?: string) => {
    const headers: Record<string, string> = key === undefined ? {} : { "Idempotency-Key": key };
    const response = await fetch(url + path, { method, headers });
    expect(response.status, `${method} ${path}: ${await response.text()}`).toBe(200);
  };
  // Consecutive requests go to different members, so each kind is sent in a row.
  await Promise.all([
    ...TURNS.map(() => send("GET", "/kv/session")),
    ...TURNS.map(() => send("POST", "/refresh/session")),
    ...TURNS.map((turn) => send("PUT", `/kv/plain/${turn}`, `put-${turn}`)),
    ...TURNS.map((turn) => send("POST", "/increment/hits", `increment-${turn}`)),
  ]);
}

/** Sends a request often enough to reach every member, and returns the distinct statuses. */
async function statusesOf(url: string, init: RequestInit = {}): Promise<number[]> {
  const statuses = new Set<number>();
  for (const _ of TURNS) statuses.add((await fetch(url, init)).status);
  return [...statuses].sort();
}

long.describe("a cluster behind one URL", () =>
  needs("nginx").describe("with nginx", () => {
    beforeAll(async () => {
      cluster = await startCluster({ flags: { "election-timeout": 5000 } });
    });
    afterAll(async () => {
      await Promise.all([cluster.stop(), proxies.disposeAsync()]);
    });

    test("reads, renewals, keyed writes and watches move past a frozen member", async () => {
      const kv = cluster.connect({ timeout: "1m" });
      await kv.put("session", "v", { ttl: "1h" });
      // Each check has its own nginx, so that none profits from the failures that another has met.
      const checks = [
        await prepareClient(await startNginx(DEFAULTS)),
        await prepareClient(await startNginx(SHIPPED)),
      ];
      const plain = await startNginx(SHIPPED);
      const isFollower = await Promise.all(
        cluster.urls.map(async (url) => {
          await using one = connect(url);
          const { leader, header } = await one.etcd.status();
          return leader !== header!.member_id;
        }),
      );
      const frozen = isFollower.indexOf(true);
      cluster.pause(frozen);
      await Promise.all([...checks.map((check) => check()), checkPlainRequests(plain)]);

      // The member now finds the requests that were sent to it, and must not apply them again.
      await cluster.heal();
      await using thawed = connect(cluster.urls[frozen]!);
      await thawed.put("thawed", "");
      expect((await thawed.get("hits"))!.value).toBe(`${TURNS.length}`);
      const versions = (await Array.fromAsync(thawed.list("plain/"))).map(({ version }) => version);
      expect(versions).toEqual(TURNS.map(() => 1));
    });

    test("safe requests move past a member without a quorum, and others are sent once", async () => {
      using cutOff = Bun.serve({
        hostname: "127.0.0.1",
        port: 0,
        fetch: ({ method }) => new Response("", { status: method === "GET" ? 503 : 504 }),
      });
      const urls = [cluster.urls[0], cutOff.url, cluster.urls[1]];
      const putAll = async (headers) =>
        statusesOf(`${await startNginx(SHIPPED, urls)}/kv/cut`, { method: "PUT", headers });
      expect(await putAll({ "Idempotency-Key": "cut" })).toEqual([200]);
      expect(await putAll({})).toEqual([200, 504]);
      expect(await statusesOf(`${await startNginx(SHIPPED, urls)}/kv/cut`)).toEqual([200]);
    });

    test("requests succeed at once after all members have failed", async () => {
      let status = 200;
      using member = Bun.serve({
        hostname: "127.0.0.1",
        port: 0,
        fetch: () => new Response("", { status }),
      });
      const url = await startNginx(SHIPPED, [member.url, member.url, member.url]);
      for (status of [503, 200]) expect(await statusesOf(`${url}/kv/a`)).toEqual([status]);
    });

    test("a write without a key goes to another member only if it was not sent", async () => {
      const socket = { data: (each) => void each.terminate() };
      using broken = Bun.listen({ hostname: "127.0.0.1", port: 0, socket });
      const urls = [cluster.urls[0], `http://127.0.0.1:${broken.port}`, cluster.urls[1]];
      const put = { method: "PUT", body: "v".repeat(50_000) };
      expect(await statusesOf(`${await startNginx(SHIPPED, urls)}/kv/sent`, put)).toEqual([
        200, 502,
      ]);
      const url = await startNginx(SHIPPED, urls);
      broken.stop();
      expect((await fetch(`${url}/kv/unsent`, put)).status).toBe(200);
      expect(await (await fetch(`${url}/kv/unsent`)).text()).toBe(put.body);
    });

    test("a watch on the JSON gateway gets a large event whole", async () => {
      await using kv = cluster.connect({ timeout: "1m" });
      const { revision } = await kv.put("large", "v".repeat(20_000));
      const body = JSON.stringify({
        create_request: { key: btoa("large"), start_revision: revision },
      });
      for (const configuration of [SHIPPED, DEFAULTS]) {
        const response = await fetch(`${await startNginx(configuration)}/v3/watch`, {
          method: "POST",
          body,
        });
        let text = "";
        for await (const chunk of response.body) {
          text += Buffer.from(chunk);
          if (text.split("\n").length > 2) break;
        }
        expect(JSON.parse(text.split("\n")[1]).result.events).toHaveLength(1);
      }
    });

    test("the shipped configuration forwards WebSockets, large values and encoded names", async () => {
      const url = await startNginx(SHIPPED);
      const body = "v".repeat(1_400_000);
      const headers = { "Idempotency-Key": "large" };
      expect((await fetch(`${url}/kv/a//%FF`, { method: "PUT", headers, body })).status).toBe(200);
      expect(await (await fetch(`${cluster.urls[0]}/kv/a//%FF`)).text()).toBe(body);
      const socket = new WebSocket(`${url.replace("http", "ws")}/v3/watch`);
      socket.onopen = () => socket.send('{"create_request":{"key":"YQ=="}}');
      const first = await new Promise((resolve, reject) => {
        socket.onmessage = ({ data }) => resolve(data);
        socket.onerror = reject;
      });
      socket.close();
      expect(first).toContain('"created":true');
    });
  }),
);
