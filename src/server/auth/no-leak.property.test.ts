/**
 * Tests that no answer and no event contains a key that its user may not read, while permissions
 * change.
 */
import { expect } from "bun:test";
import fc from "fast-check";
import { long } from "../../../test/support/marks.ts";
import {
  decodeTxnResponse,
  encodeTxnResponse,
  type Permission,
  PermissionType,
  ProtoWriter,
  type RequestOpInit,
  type TxnResponseInit,
} from "../../api/index.ts";
import { equalBytes, utf8, utf8Text } from "../../base/bytes.ts";
import { type AuthWorld, secured } from "../testing/auth-world.ts";
import { FakeWatchCall } from "../watch/testing/watch-fixture.ts";

const { test } = long;

const KEYS = ["a", "b", "c", "d"];
const key = fc.constantFrom(...KEYS).map(utf8);
const rangeEnd = fc.constantFrom("", "b", "c", "d", "e", "\0").map(utf8);
const range = fc.record({ key, range_end: rangeEnd });
const prev_kv = fc.boolean();

const { operation } = fc.letrec<{ operation: RequestOpInit }>((tie) => ({
  operation: fc.oneof(
    { maxDepth: 3 },
    range.map((request_range) => ({ request_range })),
    fc.record({ key, prev_kv }).map((request_put) => ({ request_put })),
    fc.tuple(range, prev_kv).map(([each, prev]) => ({
      request_delete_range: { ...each, prev_kv: prev },
    })),
    fc.tuple(fc.boolean(), tie("operation")).map(([runs, inner]) => ({
      request_txn: runs ? { success: [inner] } : { failure: [inner] },
    })),
  ),
}));

const permission = fc.record({
  permType: fc.constantFrom(PermissionType.READ, PermissionType.WRITE, PermissionType.READWRITE),
  key,
  range_end: rangeEnd,
});

const step = fc.oneof(
  operation.map((asked) => ({ asked })),
  range.map((watched) => ({ watched })),
  key.map((written) => ({ written })),
  permission.map((granted) => ({ granted })),
  fc.nat(10).map((revoked) => ({ revoked })),
);

/** A deliberately naive model of what the user ann may read. */
class Reader {
  permissions: Permission[] = [];

  mayRead(text: string): boolean {
    return this.permissions.some(({ permType, key: start, range_end: end }) => {
      if (permType === PermissionType.WRITE) return false;
      const [from, to] = [utf8Text(start), utf8Text(end)];
      if (to === "") return text === from;
      return text >= from && (to === "\0" || text < to);
    });
  }

  grant(added: Permission): void {
    this.permissions = [...this.permissions.filter((each) => !isSameRange(each, added)), added];
  }
}

function isSameRange(a: Permission, b: Permission): boolean {
  return equalBytes(a.key, b.key) && equalBytes(a.range_end, b.range_end);
}

/** Returns the keys of all records in an answer, at any depth. */
function keysIn(value: unknown): string[] {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return [];
  if ("mod_revision" in value && "key" in value) return [utf8Text(value.key as Uint8Array)];
  return Object.values(value).flatMap(keysIn);
}

function answerOf(world: AuthWorld, asked: RequestOpInit, token: string): unknown {
  const { response } = world.txn({ success: [asked] }, token);
  if (response === null) return null;
  const writer = new ProtoWriter();
  encodeTxnResponse(writer, response as TxnResponseInit);
  return decodeTxnResponse(writer.finish());
}

test("no answer and no event holds a key that its asker may not read", () => {
  let seenCount = 0;
  fc.assert(
    fc.property(fc.array(step, { minLength: 30, maxLength: 40, size: "max" }), (steps) => {
      const world = secured();
      const root = { token: world.login("root", "secret") };
      const { auth } = world;
      const name = "reader";
      world.call((call) => auth.roleAdd({ name }, call), root);
      world.call((call) => auth.userGrantRole({ user: "ann", role: name }, call), root);
      const token = world.login("ann", "word");
      const fill = KEYS.map((text) => ({ request_put: { key: utf8(text) } }));
      world.txn({ success: fill }, root.token);
      const ann = new Reader();
      const watches: FakeWatchCall[] = [];
      for (const each of steps) {
        let answer: unknown = null;
        if ("asked" in each) answer = answerOf(world, each.asked, token);
        else if ("written" in each) {
          world.txn({ success: [{ request_put: { key: each.written } }] }, root.token);
        } else if ("watched" in each) {
          const watch = new FakeWatchCall(Infinity, { token });
          world.member.services.watch.watch(watch, watch);
          watch.request({ create_request: { ...each.watched, start_revision: 1, prev_kv: true } });
          watches.push(watch);
          world.run();
        } else if ("granted" in each) {
          const { error } = world.call(
            (call) => auth.roleGrantPermission({ name, perm: each.granted }, call),
            root,
          );
          if (error === null) ann.grant(each.granted);
        } else {
          const revoked = ann.permissions[each.revoked % ann.permissions.length];
          if (revoked === undefined) continue;
          world.call((call) => auth.roleRevokePermission({ role: name, ...revoked }, call), root);
          ann.permissions = ann.permissions.filter((other) => other !== revoked);
        }
        const seen = [...keysIn(answer), ...watches.flatMap((watch) => keysIn(watch.take()))];
        seenCount += seen.length;
        expect(seen.filter((text) => !ann.mayRead(text))).toEqual([]);
      }
    }),
    { numRuns: 40 },
  );
  // The test proves something only if users could read some keys.
  expect(seenCount).toBeGreaterThan(50);
});
