import { expect, test } from "bun:test";
import { encodeCompactionRequest, errPermissionDenied } from "../../api/index.ts";
import { encodeCbor } from "../../base/cbor.ts";
import { ENTRY_COMMAND, ENTRY_MEMBERSHIP } from "../../raft/index.ts";
import { CommandKind } from "./command.ts";
import {
  decodeRestoreCancellation,
  decodeRestoreRequest,
  encodeRestoreCancellation,
  encodeRestoreRequest,
  raiseOf,
  requestForImage,
  restoreRequestOf,
  revisionAfterRestore,
} from "./restore-request.ts";
import { CommandLog } from "./testing/command-log.ts";
import { commandOf } from "./testing/machine-fixture.ts";

const id = "0123456789abcdef";
const REQUEST = { id, sourceRevision: 5, withUsers: true, minRevision: 2 ** 47 };
const BYTES = encodeRestoreRequest(REQUEST);

test("a request is an array whose minimum revision is optional, and a cancellation has only the ID", () => {
  expect(BYTES).toEqual(encodeCbor(Object.values(REQUEST)));
  expect(decodeRestoreRequest(encodeCbor([id, 5, true]))).toEqual({ ...REQUEST, minRevision: 0 });
  expect([BYTES, encodeRestoreCancellation(id.repeat(4))].map(decodeRestoreCancellation)).toEqual([
    null,
    id.repeat(4),
  ]);
});

test("a request with any invalid field is rejected", () => {
  const invalid = [
    [id.slice(1), `${id.repeat(4)}0`, `../${id}`, `${id}/`, [id]],
    ["5", 0.5, 2 ** 53],
    [1],
    ["5", 0.5, 2 ** 47 + 1],
  ];
  const rows = invalid.flatMap((values, at) =>
    values.map((value) => Object.values(REQUEST).with(at, value)),
  );
  const log = new CommandLog();
  for (const bytes of [
    BYTES.subarray(0, 9),
    encodeCbor(5),
    ...rows.map((row) => encodeCbor(row)),
  ]) {
    expect(log.machine.restoreAt(log.entryOf("restore", bytes))).toBeNull();
    expect(log.run("restore", bytes).message).toContain("invalid restore request");
  }
});

test("a restore takes effect only as the next entry, from root, and unless it was canceled", () => {
  const log = new CommandLog().withUsers();
  const root = { user: "root" };
  const entry = log.entryOf("restore", BYTES, root);
  for (const find of [restoreRequestOf, (each) => log.machine.restoreAt(each)]) {
    const entries = [
      entry,
      { ...entry, kind: 1 },
      { ...entry, data: entry.data.subarray(0, 9) },
      log.entryOf("put", BYTES, root),
    ];
    expect(entries.map(find)).toEqual([REQUEST, null, null, null]);
  }
  expect(log.machine.restoreAt({ ...entry, index: 2 })).toBeNull();
  expect(() => log.apply(entry)).toThrow("by adopting its image");
  expect(log.run("restore", BYTES, { user: "alice" })).toBe(errPermissionDenied);
  expect(log.run("restore", encodeRestoreCancellation(id), root)).toEqual({});
  expect(log.run("restore", BYTES, root).message).toContain("already been applied or canceled");
});

test("the revision after a restore is above those of the cluster, the source and the image", () => {
  expect([3, 9].map((revision) => revisionAfterRestore(revision, { sourceRevision: 5 }))).toEqual([
    1e9 + 5,
    1e9 + 9,
  ]);
  const requestFor = (lastRevision) =>
    requestForImage(id, { sourceRevision: 5, lastRevision }, true);
  expect([requestFor(2 ** 47 - 2), revisionAfterRestore(9, REQUEST)]).toEqual([REQUEST, 2 ** 47]);
  expect(() => requestFor(2 ** 47 - 1)).toThrow("must not exceed");
});

test("only the command that raises the revision has a raise", () => {
  const [raise, compaction] = [CommandKind.raiseRevision, CommandKind.compaction].map((kind) =>
    commandOf(kind, 1, encodeCompactionRequest, { revision: 70 }),
  );
  expect(raiseOf({ kind: ENTRY_COMMAND, data: raise })).toBe(70);
  expect(raiseOf({ kind: ENTRY_COMMAND, data: compaction })).toBe(0);
  expect(raiseOf({ kind: ENTRY_MEMBERSHIP, data: raise })).toBe(0);
});
