import { expect, test } from "bun:test";
import { newTestCall } from "../../server/testing/test-call.ts";
import { setup } from "./testing/rest-setup.ts";

interface History {
  readonly compacted: number;
  readonly entries: readonly {
    readonly revision: number;
    readonly time: string;
    readonly type: string;
    readonly value?: unknown;
    readonly version: number;
  }[];
  readonly next?: string;
}

test("a key tells how it changed and when, and reads as it was", async () => {
  const { world, text } = setup();
  const history = async (target: string): Promise<History> =>
    JSON.parse((await text(`GET ${target}`)).slice(4));
  const times: number[] = [];
  for (const value of ["red", "blue", null, "%FF"]) {
    times.push(Math.floor(world.clock.wallMs() / 1000));
    if (value === null) await text("DELETE /kv/color");
    else await text("PUT /kv/color", {}, value === "%FF" ? Uint8Array.of(0xff) : value);
    world.run(10_000);
  }
  const { compacted, entries, next } = await history("/kv/color?history");
  expect([compacted, next]).toEqual([0, undefined]);
  expect(
    entries.map(({ revision, type, value, version }) => [revision, type, value, version]),
  ).toEqual([
    [5, "put", { base64: "/w==" }, 1],
    [4, "delete", undefined, 0],
    [3, "put", "blue", 2],
    [2, "put", "red", 1],
  ]);
  expect(entries.map(({ time }) => Date.parse(time) / 1000)).toEqual(times.reverse());
  const first = await history("/kv/color?history&limit=3");
  expect(first.entries.length).toBe(3);
  expect((await history(first.next!)).entries).toEqual(entries.slice(3));
  expect((await history("/kv/none?history")).entries).toEqual([]);

  // A time stands for the state before its second.
  const before = (i: number) => `at=${entries[i]!.time}`;
  expect(await text(`GET /kv/color?${before(0)}`)).toStartWith("404 ");
  expect(await text(`GET /kv/color?${before(1)}`)).toBe("200 blue");
  // The deletion came later in that second, or may have.
  const within = entries[1]!.time.replace(/(?:\.\d+)?Z$/, ".900Z");
  expect(await text(`GET /kv/color?at=${within}`)).toBe("200 blue");
  expect(await text(`GET /kv/co?list=ndjson&${before(2)}`)).toContain('"red"');
  expect(await text(`GET /kv/color?${before(3)}`)).toStartWith("404 ");
  expect((await history(`/kv/color?history&${before(1)}`)).entries).toEqual(entries.slice(2));
  const east = new Date(Date.parse(entries[1]!.time) + 7_200_000).toISOString().slice(0, 19);
  for (const at of [`${east}+02:00`, `${east.replace("T", "%20")}.0+0200`, `${east}%20+02`]) {
    expect(await text(`GET /kv/color?at=${at}`)).toBe("200 blue");
  }
  expect(await text("GET /kv/color?at=2020-02-30T10:00Z")).toMatch(/^400 .*between 1 and 29/);
  expect(await text("GET /kv/color?at=soon")).toContain("neither a time");
  expect(await text("GET /kv/color?at=1m&revision=2")).toStartWith("400 ");

  world.member.api.kv.compact({ revision: 4, physical: false }, newTestCall());
  expect(await text(`GET /kv/color?${before(2)}`)).toStartWith("410 ");
  const left = await history("/kv/color?history");
  expect([left.compacted, left.entries.map(({ revision }) => revision)]).toEqual([4, [5]]);
});

test("a next page may be as stale as the one before", async () => {
  const { text } = setup();
  for (const key of ["a/1", "a/1", "a/2"]) await text(`PUT /kv/${key}`);
  for (const page of ["a/1?history", "a/?tree", "a/?list=json", "a/?list=json&contains=a"]) {
    const { next } = JSON.parse((await text(`GET /kv/${page}&stale&limit=1`)).slice(4));
    expect(next).toContain("&stale&");
    expect(await text(`GET ${next}`)).toStartWith("200 ");
  }
});

test("the history of an object names its writers, without the values", async () => {
  const { text } = setup();
  const write = (manager: string, time: string) => {
    const metadata = { name: "web", managedFields: [{ manager, time }] };
    return text("PUT /kv/web", {}, JSON.stringify({ apiVersion: "v1", kind: "Pod", metadata }));
  };
  await write("kubectl", "2026-01-01T00:00:00Z");
  await write("kubelet", "2026-01-02T00:00:00Z");
  await text("PUT /kv/web", {}, "plain");
  const answer = await text("GET /kv/web?history&decode&limit=2");
  const { entries, next } = JSON.parse(answer.slice(4));
  expect(entries).toMatchObject([{ bytes: 5 }, { writer: "kubelet" }]);
  expect(answer).not.toContain("value");
  expect(await text(`GET ${next}`)).toContain('"writer":"kubectl"');
});

test("the history names a writer only if the change shows who it was", async () => {
  const { text, world } = setup();
  const deployer = { manager: "deployer", time: "2026-01-01T00:00:00Z" };
  const scaler = { manager: "scaler", subresource: "scale" };
  for (const managedFields of [[deployer], [deployer, scaler], [deployer, scaler]]) {
    const object = { apiVersion: "v1", kind: "A", metadata: { managedFields } };
    await text("PUT /kv/web", {}, JSON.stringify(object));
  }
  const writers = async () =>
    JSON.parse((await text("GET /kv/web?history&decode")).slice(4)).entries.map(
      ({ writer }) => writer ?? "",
    );
  expect(await writers()).toEqual(["", "scaler", "deployer"]);
  world.member.api.kv.compact({ revision: 3, physical: false }, newTestCall());
  await world.settle();
  expect(await writers()).toEqual(["", ""]);
});
