import { expect, test } from "bun:test";
import { PermissionType } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { secured } from "../../server/testing/auth-world.ts";
import { setup } from "./testing/rest-setup.ts";

interface Lists {
  readonly lease?: string;
  readonly count?: number;
  readonly leases?: readonly {
    readonly id: string;
    readonly ttl: number;
    readonly granted?: number;
    readonly keyCount?: number;
    readonly keys?: readonly string[];
  }[];
  readonly locks?: readonly object[];
  readonly isEnabled?: boolean;
  readonly users?: readonly object[];
  readonly roles?: readonly { readonly name: string; readonly permissions: readonly object[] }[];
}

test("a lease is listed with its keys until it expires", async () => {
  const { world, ask, done } = setup();
  const read = async (line: string) => (await done((await ask(line)).json())) as Lists;
  const { lease } = await read("PUT /kv/a?ttl=60s");
  const all = await read("GET /leases");
  const ttl = all.leases![0]!.ttl;
  expect(ttl).toBeWithin(50, 61);
  expect(all).toEqual({
    count: 1,
    leases: [{ id: lease!, ttl, granted: 60, hasDeadline: true, keyCount: 1, keys: ["a"] }],
    locks: [],
  });
  expect(await read(`GET /leases?id=${lease}`)).toMatchObject({ leases: [{ id: lease }] });
  for (let i = 0; i < 30; i++) await ask(`PUT /kv/b${i}?lease=${lease}`);
  const lengthOf = async (line: string) => (await read(line)).leases![0]!.keys!.length;
  expect([await lengthOf("GET /leases"), await lengthOf(`GET /leases?id=${lease}`)]).toEqual([
    20, 31,
  ]);
  // A lock is seen behind any number of other keys.
  await ask(`PUT /kv/lock/${lease}?lease=${lease}`);
  expect((await read("GET /leases")).leases![0]!.keys![0]).toBe(`lock/${lease}`);
  world.run(70_000);
  expect(await read("GET /leases")).toEqual({ count: 0, leases: [], locks: [] });
  expect(await read(`GET /leases?id=${lease}`)).toEqual({ count: 1, leases: [] });
});

test("locks are listed whatever leases they have", async () => {
  const { ask, done } = setup();
  const leases: string[] = [];
  for (const lock of ["backup", "", "", "backup"]) {
    const response = await ask(`PUT /kv/${leases.length}?ttl=60s`);
    const { lease } = (await done(response.json())) as Lists;
    leases.push(lease!);
    if (lock !== "") await ask(`PUT /kv/${lock}/${lease}?lease=${lease}`);
  }
  const answer = await done((await ask("GET /leases?limit=1")).json());
  expect(answer).toMatchObject({ count: 4, locks: [{ name: "backup", waiting: 1 }] });
});

test("root sees which keys the roles are for", async () => {
  const world = secured();
  const { ask, text, done } = setup(world);
  const token = world.login("root", "secret");
  const { auth } = world;
  world.call((call) => auth.roleAdd({ name: "ops" }, call), { token });
  const grant = (permType: number, key: string, end: string) => {
    const perm = { permType, key: utf8(key), range_end: utf8(end) };
    world.call((call) => auth.roleGrantPermission({ name: "ops", perm }, call), { token });
  };
  grant(PermissionType.READ, "\0", "\0");
  grant(PermissionType.WRITE, "k", "");
  grant(PermissionType.READWRITE, "p/", "p0");
  grant(PermissionType.READ, "x", "z");
  const answer = await ask("GET /access", { authorization: token });
  const { isEnabled, users, roles } = (await done(answer.json())) as Lists;
  expect([isEnabled, users]).toEqual([
    true,
    expect.arrayContaining([{ name: "root", roles: ["root"] }]),
  ]);
  expect(roles!.find(({ name }) => name === "ops")!.permissions).toEqual([
    { read: true, write: false, prefix: "" },
    { read: false, write: true, key: "k" },
    { read: true, write: true, prefix: "p/" },
    { read: true, write: false, from: "x", to: "z" },
  ]);
  expect(await text("GET /access", { authorization: world.login("ann", "word") })).toStartWith(
    "403 ",
  );
});
