import { expect, spyOn, test } from "bun:test";
import { utf8, utf8Text } from "../../base/bytes.ts";
import {
  latestRevision,
  META_CONF_STATE,
  META_FINISHED_COMPACTION,
  revisionKey,
  writeEndedRestores,
} from "../../database/index.ts";
import { runPaced, stepsOf } from "../../io/testing/with-budget.ts";
import { StoreLoader } from "../../mvcc/index.ts";
import { adoptImage, readImageSummary, sealImage } from "./restore-image.ts";
import { previewRestore } from "./restore-preview.ts";
import { CommandLog } from "./testing/command-log.ts";
import { many, put } from "./testing/operations.ts";

const SUMMARY = {
  sourceRevision: 2,
  keys: 0,
  keptLeases: 0,
  droppedLeases: 0,
  droppedKeys: 0,
  users: 0,
  roles: 0,
  hasAuth: false,
};
const REQUEST = { id: "second", sourceRevision: 2, withUsers: false };
const valued = (key, text) => put(key, { value: utf8(text) });

function stateWith(operations, options = {}) {
  const log = new CommandLog();
  log.run("leaseGrant", { ID: 1n, TTL: 60 });
  log.txn(operations, options);
  return log;
}

function imageWith(operations) {
  const image = stateWith(operations);
  sealImage(image.database, SUMMARY);
  image.database.commitNow();
  return image;
}

test.each([false, true])(
  "an adopted image has its own keys and the live cluster (with users: %p)",
  (withUsers) => {
    const [image, live] = [imageWith([put("a")]), stateWith([put("b"), put("c")])];
    image.auth.addRole("restored");
    image.alarm("CORRUPT");
    live.txn([put("d")]);
    live.alarm("NOSPACE");
    for (const id of [7n, 8n])
      live.membership.add({ id, name: "", peerUrls: [], clientUrls: [], isLearner: false });
    live.membership.remove(8n);
    live.membership.setClusterVersion("3.6.0");
    live.withUsers().database.put("meta", META_CONF_STATE, utf8("{}"));
    writeEndedRestores(live.database, ["first"]);
    live.database.commitNow();
    const revision = 1e9 + 3;
    for (let attempt = 0; attempt < 2; attempt++) {
      const restore = adoptImage(
        image.database,
        live.database,
        { index: 5, term: 2 },
        { ...REQUEST, withUsers },
      );
      expect(restore).toEqual({ id: "second", index: 5, previousRevision: 3, revision });
    }
    image.database.commitNow();
    image.open();
    const { database, store, membership, auth } = image;
    const clusterOf = (log) => [
      log.membership.members(),
      log.membership.removedIds(),
      log.membership.clusterVersion(),
      log.alarms.list(0),
    ];
    expect(clusterOf(image)).toEqual(clusterOf(live));
    expect([
      latestRevision(database),
      store.compactRevision(),
      store.isCompacting(),
      store.keyCount(),
    ]).toEqual([revision, revision, false, 1]);
    const rows = database.rows(revision, 0);
    expect([rows.next(), rows.tombstone]).toEqual([true, false]);
    expect([auth.roleNames(), auth.userNames().length, auth.isEnabled()]).toEqual(
      withUsers ? [["restored"], 0, false] : [["alice"], 2, true],
    );
    expect(auth.revision() > live.auth.revision()).toBe(withUsers);
    expect(["first", "second"].every((id) => membership.restores.hasEnded(id))).toBe(true);
    expect(utf8Text(database.get("meta", META_CONF_STATE))).toBe("{}");
    expect(membership.neededRelease.get().version).toBe("0.4.0");
    expect(() => readImageSummary(database)).toThrow("not the image of a restore");
  },
);

test("an image is adopted only for its own restore, and right after the applied entry", () => {
  const [image, live] = [imageWith([put("a")]), stateWith([])];
  const adopt = (index, request) => () =>
    adoptImage(image.database, live.database, { index, term: 1 }, request);
  expect(utf8Text(image.database.get("meta", utf8("cairnImage")))).toBe(JSON.stringify(SUMMARY));
  expect(image.database.get("meta", META_FINISHED_COMPACTION)).toEqual(revisionKey(2, 0, false));
  expect(adopt(4, REQUEST)).toThrow("must be applied");
  expect(adopt(3, { ...REQUEST, sourceRevision: 1 })).toThrow("the image of another restore");
});

function preview(live, operations, stepUnits = 100) {
  const { database } = imageWith(operations);
  const loader = new StoreLoader({ database });
  runPaced(
    stepsOf(() => loader.step()),
    50,
  );
  return runPaced(previewRestore(live, database, loader), 150, stepUnits);
}

test("a preview counts the differences, shows five of each kind, and releases the history", () => {
  const same = many(200, (i) => put(`same${i}`));
  const long = "a".repeat(200);
  const live = stateWith(
    [
      ...same,
      put("gone", { ttl_ms: 5 }),
      put("lease"),
      valued("value", "1"),
      ...many(6, (i) => put(`z${i}`)),
    ],
    { startMs: 1 },
  ).withUsers();
  const restored = [
    put(long),
    put(`${long}b`),
    ...many(4, (i) => put(`n${i}`)),
    put("lease", { lease: 1n }),
    valued("value", "2"),
    ...same,
  ];
  const { result, units } = preview(live, restored);
  expect(units).toBeWithin(800, 1000);
  expect(result).toEqual({
    source: SUMMARY,
    revision: 2,
    added: 6,
    changed: 2,
    removed: 7,
    unchanged: 200,
    examples: {
      added: [`"${long}"`, `"${long}"...`, '"n0"', '"n1"', '"n2"'],
      changed: ['"lease"', '"value"'],
      removed: ['"gone"', '"z0"', '"z1"', '"z2"', '"z3"'],
    },
    liveLeases: 1,
    liveUsers: 2,
    liveHasAuth: true,
    hasKubernetesObjects: false,
  });
  live.store.scheduleCompaction(2);
  expect(live.store.isCompactionPinned()).toBe(false);
});

test.each([
  ["/registry/pods/a", "{}", true],
  ["/registry/namespaces/", "", true],
  ["a", "k8s\0", true],
  ["a", "k8s:enc:aes", true],
  ["/registry/services/a", "k8s", false],
])("the key %s with the value %j belongs to Kubernetes: %p", (key, value, expected) => {
  expect(
    preview(new CommandLog(), [valued(key, value), put("z")]).result.hasKubernetesObjects,
  ).toBe(expected);
});

test("the search for removed keys ends with the fifth, and reads no values", () => {
  const live = stateWith(many(400, (i) => put(`k${i}`)));
  const lookups = spyOn(live.database, "getRevision");
  const { result, units } = preview(live, [put("a")]);
  expect([result.removed, lookups.mock.calls]).toEqual([400, []]);
  expect(units).toBeWithin(2 * 128, 3 * 128);
});

test("the search for removed keys uses whole steps, and is skipped if there are none", () => {
  const same = many(300, (i) => put(`k${i}`));
  const [without, withRemoved] = [[], [put("z")]].map((extra) =>
    preview(stateWith([...same, ...extra]), same, 1000),
  );
  expect(withRemoved.result.examples.removed).toEqual(['"z"']);
  expect(withRemoved.units - without.units).toBeWithin(600, 750);
});
