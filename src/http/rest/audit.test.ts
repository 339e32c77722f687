/** Compares the audit log with the history of the keys, for requests to both the HTTP API and etcd's API. */
import { expect, test } from "bun:test";
import { long } from "../../../test/support/marks.ts";
import { EventEventType } from "../../api/index.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { EtcdClient, MemberCaller } from "../../client/index.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { testSeed } from "../../io/testing/test-seed.ts";
import { secured } from "../../server/testing/auth-world.ts";
import { setup } from "./testing/rest-setup.ts";

const PASSWORDS = { root: "secret", ann: "word", bob: "b" };
const basic = (user) => ({ authorization: `Basic ${btoa(`${user}:${PASSWORDS[user]}`)}` });

function audited(filter = {}) {
  const lines = [];
  const write = (bytes) => lines.push(...utf8Text(bytes).trimEnd().split("\n").map(JSON.parse));
  const world = secured({ audit: { write, prefix: "", users: [], methods: [], ...filter } });
  world.addUser("bob", "b", "writer", world.login("root", "secret"));
  return { ...setup(world), lines };
}

test("the methods Put and DeleteRange select the puts and deletes of the HTTP API", async () => {
  const { text, lines, world } = audited({ methods: ["DeleteRange"] });
  await text("PUT /kv/a/1", basic("ann"), "1");
  await text("DELETE /kv/a/1", basic("ann"));
  world.run();
  expect(lines).toMatchObject([{ route: "DELETE /kv", deleted: 1, new_revision: 3 }]);
});

test("a write that is denied at its first read has a line", async () => {
  const { text, lines, world } = audited({ users: ["ann"] });
  const routes = ["POST /increment", "POST /refresh", "POST /move", "DELETE /locks"];
  const queries = ["", "", "?to=a/1", "?id=1"];
  for (const [i, route] of routes.entries()) {
    expect(await text(`${route}/b${queries[i]}`, basic("ann"))).toStartWith("403 ");
  }
  expect(await text("GET /kv/b", basic("ann"))).toStartWith("403 ");
  world.run();
  expect(lines).toMatchObject(
    routes.map((route) => ({ route, changed: false, result: "PermissionDenied" })),
  );
});

/** Returns functions that each send a random request. Values name their writer, and only root may write `b`. */
function requestsOf({ world, send }, random, user) {
  const context = { token: world.login(user, PASSWORDS[user]), peerName: "", peerAddress: user };
  const { kv, lease, lock } = new EtcdClient(
    new MemberCaller(world.member.api, world.clock, { ...context, span: null }),
  );
  const name = () => random.pick(["a/1", "a/2", "a/3", "a/4", "b"]);
  const key = () => utf8(name());
  const value = utf8(user);
  const ttl = () => `ttl=${random.pick([1, 2, 60])}s`;
  const http = (line, headers = {}, body = undefined) =>
    send(line, { ...basic(user), ...headers }, body).then((response) => response.text());
  const once = () => ({ "idempotency-key": `${random.below(3)}` });
  const leaseId = () => BigInt(1 + random.below(3));
  const step = () =>
    random.pick([
      { request_put: { key: key(), value } },
      { request_put: { key: key(), value, ttl_ms: 1500 } },
      { request_delete_range: { key: key() } },
      { request_range: { key: key() } },
    ]);
  const branches = () => ({
    compare: [{ key: key(), version: 0 }],
    success: [step()],
    failure: [step()],
  });
  return [
    () => http(`PUT /kv/${name()}`, {}, user),
    () => http(`PUT /kv/${name()}?${ttl()}`, {}, user),
    () => http(`PUT /kv/${name()}`, { "if-none-match": "*" }, user),
    () => http("PUT /kv/a/1", once(), user),
    () => http(`DELETE /kv/${name()}`, random.pick([{}, { "if-match": "*" }])),
    () => http("DELETE /kv/a/?prefix"),
    () => http(`POST /refresh/${name()}?${ttl()}`),
    () => http(`POST /refresh/${name()}`),
    () => http(`POST /increment/a/count?${ttl()}`),
    () => http(`POST /${random.pick(["copy", "move"])}/${name()}?to=${name()}&overwrite`),
    () => http("POST /locks/a/lock?wait=0&ttl=2s"),
    () => kv.put({ key: key(), value, prev_kv: true, lease: random.pick([0n, leaseId()]) }),
    () => kv.deleteRange({ key: key(), prev_kv: random.chance(0.5) }),
    () => kv.txn({ ...branches(), success: [{ request_txn: branches() }] }),
    () => lease.leaseGrant({ ID: leaseId(), TTL: 5 }),
    () => lease.leaseRevoke({ ID: leaseId() }),
    () => lock.lock({ name: utf8("a/mutex"), lease: leaseId() }, { timeoutMs: 300 }),
  ];
}

/** Returns the events of each revision, with the time at which they were applied. */
async function recordHistory({ world }) {
  const revisions = new Map();
  const onMessage = ({ events }) => {
    for (const { type, kv, prev_kv } of events) {
      if (!revisions.has(kv.mod_revision)) revisions.set(kv.mod_revision, []);
      const isPut = type === EventEventType.PUT;
      revisions.get(kv.mod_revision).push({
        isPut,
        key: utf8Text(kv.key),
        value: utf8Text(kv.value),
        lease: (isPut ? kv : prev_kv).lease.toString(16),
        wallMs: world.clock.wallMs(),
      });
    }
  };
  const stream = await new MemberCaller(world.member.api, world.clock).stream(
    "/etcdserverpb.Watch/Watch",
    { onMessage, onClose() {} },
    { token: world.login("root", "secret") },
  );
  stream.send({ create_request: { key: utf8("a"), range_end: utf8("c"), prev_kv: true } });
  return revisions;
}

function checkRequest(line, events) {
  const puts = events.filter(({ isPut }) => isPut);
  expect(line).toMatchObject({ changed: true, result: "OK", revision: line.new_revision });
  expect([line.puts ?? +(line.method === "Put"), line.deleted ?? 0]).toEqual([
    puts.length,
    events.length - puts.length,
  ]);
  const ranges = line.range_end === undefined ? (line.ranges ?? []) : [[line.key, line.range_end]];
  for (const { key, lease } of events) {
    if (line.method === "LeaseRevoke") expect(lease).toBe(line.lease);
    else if (!ranges.some(([from, to]) => from <= key && key < to)) {
      expect(line.keys ?? [line.key]).toContain(key);
    }
    if (key === "b") expect(line.user).toBe("root");
  }
  for (const { key, lease } of line.ttls ?? [])
    expect(puts).toContainEqual(expect.objectContaining({ key, lease }));
  // These requests write a value that they have read.
  if (/copy|move|refresh|increment/.test(line.route)) return;
  for (const { value } of puts) expect([line.user, ""]).toContain(value);
}

/** The last line that gave the key's lease a TTL must explain why the key was deleted so early. */
function checkExpiry(lines, { isPut, lease, wallMs }) {
  const deadlines = lines.flatMap((line) => {
    const startMs = Date.parse(line.ts) - line.took_ms;
    const ttls = line.method === "LeaseGrant" && line.changed ? [line] : (line.ttls ?? []);
    const own = ttls.filter((each) => each.lease === lease && startMs < wallMs);
    return own.map(({ ttl_ms, expires_ms }) => expires_ms ?? startMs + ttl_ms);
  });
  expect(isPut).toBe(false);
  expect(deadlines.at(-1)).toBeLessThanOrEqual(wallMs + 1);
}

long.test(
  `each revision belongs to one request or to an expiry (CAIRN_SEED=${testSeed})`,
  async () => {
    const random = new SeededRandom(testSeed);
    const rest = audited();
    const { world, lines } = rest;
    const revisions = await recordHistory(rest);
    const requests = Object.keys(PASSWORDS).flatMap((user) => requestsOf(rest, random, user));
    for (let round = 0; round < 100; round++) {
      const sent = Promise.allSettled(Array.from({ length: 8 }, () => random.pick(requests)()));
      while (Bun.peek.status(sent) === "pending") {
        world.run(4);
        await new Promise((resolve) => setImmediate(resolve));
      }
      world.run(random.pick([50, 50, 1000]));
    }
    await world.settle();

    expect(revisions.size).toBe(world.member.state.store.revision() - 1);
    const claims = Map.groupBy(lines, ({ new_revision }) => new_revision);
    let expiries = 0;
    for (const [revision, events] of revisions) {
      const [line, ...others] = claims.get(revision) ?? [];
      expect(others).toEqual([]);
      if (line !== undefined) checkRequest(line, events);
      else for (const event of events) checkExpiry(lines, event);
      if (line === undefined) expiries++;
    }
    expect(claims.size - 1).toBe(revisions.size - expiries);
    const others = claims.get(undefined).filter(({ changed }) => changed !== undefined);
    for (const {
      method,
      changed,
      puts = 0,
      deleted = 0,
      ttls,
      repeated,
      user,
      revision,
    } of others) {
      expect(puts + deleted).toBe(0);
      if (!method.startsWith("Lease")) expect(changed).toBe(ttls !== undefined);
      if (repeated) expect(claims.get(revision)[0].user).toBe(user);
    }
    const seen = [
      expiries > 0,
      others.some(({ repeated }) => repeated),
      others.some(({ ttls }) => ttls),
      others.some(({ succeeded }) => succeeded === false),
      others.some(({ result }) => result === "PermissionDenied"),
    ];
    expect(seen).not.toContain(false);
  },
);
