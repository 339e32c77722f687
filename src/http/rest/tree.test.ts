import { expect, test } from "bun:test";
import { PermissionType } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { secured } from "../../server/testing/auth-world.ts";
import { setup } from "./testing/rest-setup.ts";

interface TreePage {
  readonly entries: readonly { readonly name: string }[];
  readonly next?: string;
}

test("a large level comes in pages, with the number and size of the keys below", async () => {
  const { text, world } = setup();
  for (let i = 0; i < 120; i++) world.put(`/pods/${i % 3}/${i}`, "v".repeat(100));
  for (let i = 100; i < 160; i++) world.put(`/pods/${i}`, "v");
  world.run();
  expect(await text("GET /kv/?tree")).toBe(
    '200 {"revision":181,"count":180,"entries":[{"name":"/pods/","count":180,"bytes":13682,"isKey":false}]}\n',
  );
  const names: string[] = [];
  let next: string | undefined = "/kv/%2Fpods/?tree&limit=55";
  for (let pages = 1; next !== undefined; pages++) {
    const page: TreePage = JSON.parse((await text(`GET ${next}`)).slice(4));
    names.push(...page.entries.map(({ name }) => name));
    next = page.next;
    expect(pages).toBeLessThanOrEqual(2);
  }
  const keys = Array.from({ length: 60 }, (_, i) => `/pods/${100 + i}`);
  expect(names).toEqual(["/pods/0/", "/pods/1/", ...keys, "/pods/2/"].sort());
  expect(await text("GET /kv//pods/?tree&revision=4")).toContain(
    '"entries":[{"name":"/pods/0/","count":1,"isKey":false}',
  );
});

test.each([
  ["deleted", false, [20, 3000]],
  ["compacted", true, [undefined, undefined]],
])(
  "sizes belong to the revision of a tree whose keys are %s meanwhile",
  async (_, compacts, sizes) => {
    const { text, world } = setup();
    const { store } = world.member.state;
    const filling = store.beginTransaction();
    for (const key of ["a/1", "a/2"]) filling.put(utf8(key), utf8("1234567"), 0n);
    for (let i = 100; i < 400; i++) filling.put(utf8(`b/${i}`), utf8("12345"), 0n);
    filling.end();
    const survey = store.survey.bind(store);
    // The keys are deleted after they were counted, and before their sizes are read.
    store.survey = () => {
      store.survey = survey;
      const deletion = store.beginTransaction();
      deletion.deleteRange(utf8("a"), utf8("c"));
      deletion.end();
      if (compacts) store.scheduleCompaction(store.revision());
      return survey();
    };
    const page = JSON.parse((await text("GET /kv/?tree")).slice(4));
    expect([page.revision, store.revision()]).toEqual([2, 3]);
    expect(page.entries).toEqual([
      { name: "a/", count: 2, bytes: sizes[0], isKey: false },
      { name: "b/", count: 300, bytes: sizes[1], isKey: false },
    ]);
  },
);

test("trees and searches show users the part that they may read", async () => {
  const world = secured();
  const { text } = setup(world);
  const root = { authorization: `Basic ${btoa("root:secret")}` };
  const ann = { authorization: `Basic ${btoa("ann:word")}` };
  for (const key of ["a/b", "b/1", "b/x/1", "b/x/2", "b/x/3", "b/y", "c"]) {
    expect(await text(`PUT /kv/${key}`, root, "1")).toStartWith("200 ");
  }
  expect(await text("GET /kv/a/?tree", ann)).toContain('"name":"a/b"');
  const onlyA = '{"count":1,"entries":[{"name":"a/","count":1,"isKey":false}]}';
  expect(await text("GET /kv/?tree", ann)).toBe(`200 ${onlyA}\n`);
  expect(await text("GET /kv/?list&contains=/", ann)).toBe("200 a/b\n");
  for (const [key, end] of [
    ["b/x/1", ""],
    ["b/x/3", "b/z"],
  ]) {
    const perm = { permType: PermissionType.READ, key: utf8(key!), range_end: utf8(end!) };
    const token = world.login("root", "secret");
    const grant = { name: "writer", perm };
    const { error } = world.call((call) => world.auth.roleGrantPermission(grant, call), { token });
    expect(error).toBeNull();
  }
  expect(await text("GET /kv/b/?tree", ann)).toBe(
    '200 {"count":3,"entries":[{"name":"b/x/","count":2,"isKey":false},{"name":"b/y","count":1,"isKey":true}]}\n',
  );
  expect(await text("GET /kv/?list&contains=/&limit=3", ann)).toBe("200 a/b\nb/x/1\nb/x/3\n");
  expect(await text("GET /kv/c?tree", ann)).toStartWith("403 ");
  expect(await text("GET /kv/c?list&contains=c", ann)).toStartWith("403 ");
});

test("a value is shown as people read it, or in another form that it can take", async () => {
  const { text } = setup();
  const decoded = async (query: string) => {
    const [status, body] = (await text(`GET /kv/a?decode${query}`)).split(/ (.*)/s);
    return status === "200" ? JSON.parse(body!) : status;
  };
  const managedFields = [
    { manager: "kubectl", operation: "Apply", time: "2026-01-02T03:04:05Z" },
    {
      manager: "kubelet",
      operation: "Update",
      time: "2026-02-02T03:04:05Z",
      subresource: "status",
    },
  ];
  const object = { apiVersion: "v1", kind: "Pod", metadata: { name: "web", managedFields } };
  await text("PUT /kv/a", {}, JSON.stringify(object));
  expect(await decoded("")).toMatchObject({
    type: "kubernetes",
    types: ["kubernetes", "json", "text", "hex"],
    text: 'apiVersion: v1\nkind: Pod\nmetadata:\n  name: web\n  resourceVersion: "2"\n',
    managers: [{ name: "kubelet", subresource: "status" }, { name: "kubectl" }],
  });
  await text("PUT /kv/a", {}, '{"n":12345678901234567890}');
  expect(await decoded("")).toMatchObject({
    type: "json",
    text: '{\n  "n": 12345678901234567890\n}',
  });
  expect(await decoded("=text")).toMatchObject({ text: '{"n":12345678901234567890}', bytes: 26 });
  expect(await decoded("=kubernetes")).toBe("400");
  await text("PUT /kv/a", {}, Uint8Array.of(255, 0));
  expect(await decoded("")).toMatchObject({ type: "hex", types: ["hex"], text: "ff00" });
});

test("a list finds names by a part of them, and may leave the values out", async () => {
  const { text, world } = setup();
  for (let i = 0; i < 90; i++) world.put(`k/${i}`);
  world.run();
  expect(await text("GET /kv/k/?list&contains=/8")).toBe(
    `200 ${["8", ...Array.from({ length: 10 }, (_, i) => 80 + i)].map((i) => `k/${i}\n`).join("")}`,
  );
  // One key ends with it, and the next one begins with the rest.
  expect(await text("GET /kv/?list&contains=0k")).toBe("200 ");
  const page = JSON.parse((await text("GET /kv/?list=json&keys&contains=7&limit=3")).slice(4));
  expect(page.entries[2]).toEqual({ key: "k/37", revision: 39, created: 39, version: 1 });
  const next = (await text(`GET ${page.next}`)).slice(4);
  expect(JSON.parse(next).entries[0].key).toBe("k/47");
  // Deleted keys are still in memory, and take the place of no other.
  await text("DELETE /kv/k/1?prefix");
  expect(await text("GET /kv/?list&contains=k&limit=2")).toBe("200 k/0\nk/2\n");
  expect(await text("GET /kv/?list&contains=k&limit=2&revision=91")).toBe("200 k/0\nk/1\n");
});
