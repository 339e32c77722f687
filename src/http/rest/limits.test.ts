// Large requests and responses of the REST API: work is spread over turns, and memory is counted.
import { expect, test } from "bun:test";
import { budget } from "../../base/budget.ts";
import { utf8 } from "../../base/bytes.ts";
import { MemberWorld } from "../../server/testing/member-world.ts";
import { jsonTexts } from "./json-texts.ts";
import { SmallestKeys } from "./smallest-keys.ts";
import { setup } from "./testing/rest-setup.ts";

const BODY_BYTES_MAX = 2_000_000;

const listOf = (item: string, count: number): string => Array(count).fill(item).join(",");

test("a transaction is counted before it is validated, and validated up to the first error", async () => {
  const { text } = setup(undefined, BODY_BYTES_MAX);
  const before = budget.total;
  expect(await text("POST /txn", {}, `{"then":[${listOf("{}", 450_000)}]}`)).toBe(
    '400 {"error":"too many operations in txn request"}\n',
  );
  expect(await text("POST /txn", {}, `{"then":[{"put":[${listOf("1", 450_000)}]}]}`)).toContain(
    "too many fields for a transaction",
  );
  expect(await text("POST /txn", {}, "[".repeat(1_000_000))).toStartWith("400 ");
  expect(budget.total - before).toBeLessThan(2000);
  expect(await text("POST /txn", {}, '{"else":[{"get":"a"},{},{}]}')).toStartWith(
    '400 {"error":"else.1: must be',
  );
});

test("parameters are counted and measured before they are parsed", async () => {
  const { text } = setup();
  expect(await text(`GET /kv/a?${"a&".repeat(100)}`)).toContain("too many parameters");
  expect(await text(`GET /kv/a?at=${"T".repeat(200_000)}`)).toContain(
    "too long for a duration or timestamp",
  );
});

test.each([
  ["POST /txn", `{"then":[${listOf('{"get":"k/","prefix":true}', 3)}]}`],
  ["GET /kv/k/?list=json", undefined],
  ["GET /kv/k/?list=ndjson&contains=k", undefined],
  ["GET /kv/k/0?history", undefined],
  ["GET /kv/k/0?decode&whole", undefined],
])("%s renders large values while the client reads", async (line, body) => {
  const { world, answers, send, done } = setup(undefined, BODY_BYTES_MAX);
  const value = "\x01é😀".repeat(30_000);
  for (let i = 0; i < 3; i++) world.put(`k/${i}`, value);
  const response = await done(send(line, {}, body));
  await world.settle();
  expect(answers.bytes).toBeGreaterThan(100_000);
  const reader = response.body!.getReader();
  const chunks: Uint8Array[] = [];
  const readAll = async (): Promise<void> => {
    for (let read = await reader.read(); !read.done; read = await reader.read()) {
      chunks.push(read.value);
    }
  };
  await done(readAll());
  expect(Math.max(...chunks.map(({ length }) => length))).toBeLessThan(200_000);
  expect(Buffer.concat(chunks).toString()).toContain(JSON.stringify(value));
  expect(answers.bytes).toBe(0);
});

test.each(["list=json", "list=ndjson&search=v", "list=export"])(
  "a stalled reader of ?%s holds one part, whatever the record cache and the deadlines",
  async (query) => {
    const { world, answers, send, done, text } = setup();
    for (let i = 0; i < 120; i++) world.put(`k/${i}`, "v".repeat(6000));
    world.run();
    // A transaction reads without a bound, and leaves all records in the cache as one block.
    await text("POST /txn", {}, '{"then":[{"get":"k/","prefix":true}]}');
    for (const count of [120, 121]) {
      const response = await done(send(`GET /kv/k/?${query}`));
      await world.settle();
      expect(answers.bytes).toBeWithin(60_000, 72_000);
      expect((await done(response.text())).match(/"version":/g).length).toBeGreaterThanOrEqual(
        count,
      );
      expect(await text("PUT /kv/k/a?ttl=1h", {}, "v")).toStartWith("20");
    }
  },
);

test("a list is served in small parts while others fill the budget for unread responses", async () => {
  const { world, answers, text } = setup();
  for (let i = 0; i < 100; i++) world.put(`k/${i}`, "v".repeat(1000));
  const whole = await text("GET /kv/k/?list=json");
  answers.open().add(answers.bytesMax);
  expect(await text("GET /kv/k/?list=json")).toBe(whole);
});

test("the parts of a list stay below a small --max-response-bytes", async () => {
  const { world, text } = setup(new MemberWorld({ responseBytesMax: 65_536 }).start());
  for (let i = 0; i < 70; i++) world.put(`k/${i}`, "v".repeat(1000));
  expect(await text("GET /kv/k/?list=json")).toContain('"count":70');
  // This value fits only without the keys before it.
  world.put("k/z", "v".repeat(65_000));
  expect((await text("GET /kv/k/?list=json")).match(/"key"/g)).toHaveLength(71);
  world.put("k/z", "v".repeat(66_000));
  expect(await text("GET /kv/k/z?list=json")).toContain("--max-response-bytes");
});

test("a get of a large value has its expiry", async () => {
  const { text } = setup(undefined, BODY_BYTES_MAX);
  await text("PUT /kv/a?ttl=1h", {}, "v".repeat(50_000));
  expect(await text("GET /kv/a", { accept: "application/json" })).toContain('"ttlMs":3600000');
});

test("a response without room is rejected, and a write is not said to have failed", async () => {
  const { world, answers, text } = setup();
  world.put("a", "v".repeat(100_000));
  answers.open().add(answers.bytesMax);
  expect(await text("POST /txn", {}, '{"then":[{"get":"a"}]}')).toContain("too many requests");
  expect(await text("GET /kv/a?list=json")).toContain("too many requests");
  const write = '{"then":[{"put":"b","value":""},{"get":"a"}]}';
  expect(await text("POST /txn", {}, write)).toMatch(
    /^500 .*overloaded.*"applied":true,"revision":3,"succeeded":true}/,
  );
  const noWrite = '{"then":[{"delete":"missing"},{"get":"a"}]}';
  expect(await text("POST /txn", {}, noWrite)).toBe('503 {"error":"too many requests"}\n');
});

test("a write is reported as applied if only the JSON form of its response has no room", async () => {
  const { world, answers, text } = setup();
  world.put("a", "\x01".repeat(10_000) + "€".repeat(4000));
  answers.open().add(answers.bytesMax);
  const write = '{"then":[{"put":"b","value":""},{"get":"a"}]}';
  expect(await text("POST /txn", {}, write)).toMatch(/^500 .*"applied":true,"revision":3/);
});

test("a list of a member that answers alone is spread over turns", async () => {
  const { world, send, done } = setup();
  for (let i = 0; i < 600; i++) world.put(`k/${i}/a`);
  world.run();
  let isDone = false;
  const tree = send("GET /kv/k/?tree&stale").then((response) => response.json());
  void tree.then(() => {
    isDone = true;
  });
  // Without the member's clock, only the first turn runs.
  await new Promise((resolve) => setImmediate(resolve));
  expect(isDone).toBe(false);
  expect((await done(tree)).entries).toHaveLength(600);
});

test("the sizes in a tree include nothing of an entry that is being applied", async () => {
  const { world, send, done } = setup();
  world.put("k/a", "12345");
  world.run();
  const transaction = world.member.state.store.beginTransaction();
  transaction.put(utf8("k/a"), utf8("1234567"), 0n);
  const tree = send("GET /kv/?tree&stale").then((response) => response.json());
  await new Promise((resolve) => setImmediate(resolve));
  transaction.put(utf8("k/b"), utf8("1234567"), 0n);
  transaction.end();
  expect((await done(tree)).entries[0]).toMatchObject({ count: 1, bytes: 8 });
});

test("a history pauses between records that come from a slow disk", async () => {
  const { world, text } = setup();
  for (let i = 0; i < 8; i++) world.put("a", `${i}`);
  world.run();
  const { store } = world.member.state;
  const visitHistory = store.visitHistory.bind(store);
  let steps = 0;
  store.visitHistory = (key, revision, visit) => {
    steps++;
    visitHistory(key, revision, (...change) => {
      budget.spend(3000);
      return visit(...change);
    });
  };
  const { entries } = JSON.parse((await text("GET /kv/a?history")).slice(4));
  expect(entries.map(({ value }: { value: string }) => value).join("")).toBe("76543210");
  expect(steps).toBeGreaterThanOrEqual(8);
});

test("JSON in pieces is that of JSON.stringify", () => {
  const long = `a${"😀".repeat(20_000)}`;
  const value = { a: [1, null, { b: undefined }, []], long, c: true };
  expect([...jsonTexts(value)].join("")).toBe(JSON.stringify(value));
  const binary = Buffer.alloc(40_000, 0xff);
  expect(JSON.parse([...jsonTexts([utf8(long), binary])].join(""))).toEqual([
    long,
    { base64: binary.toBase64() },
  ]);
});

test("the smallest keys are kept up to a number and a size, without gaps", () => {
  const smallest = (countMax: number, bytesMax: number): string[] => {
    const kept = new SmallestKeys(countMax, bytesMax);
    for (const key of ["d", "bbbb", "a", "d", "c", "ab"]) kept.add(utf8(key));
    return kept.keys.map((key) => Buffer.from(key).toString());
  };
  expect(smallest(9, 99)).toEqual(["a", "ab", "bbbb", "c", "d"]);
  expect(smallest(3, 99)).toEqual(["a", "ab", "bbbb"]);
  expect(smallest(9, 4)).toEqual(["a", "ab"]);
});
