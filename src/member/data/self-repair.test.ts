import { expect, test } from "bun:test";
import { setImmediate } from "node:timers/promises";
import { DatabaseDamage } from "../../database/index.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { DivergenceWatch } from "../../server/corruption/divergence-watch.ts";
import {
  CHUNK_BYTES,
  decodeNumbers,
  encodeNumbers,
  OPEN_REQUEST,
  READ_REQUEST,
} from "../../server/corruption/repair-messages.ts";
import { MissedRestore } from "../../server/index.ts";
import { PeerRequests } from "../../server/requests/peer-requests.ts";
import { EntryChain } from "../../state/machine/index.ts";
import { DivergenceRecords } from "../../storage/index.ts";
import {
  memberOf,
  PATHS,
  RepairFixture,
  SEGMENT_BYTES,
  SELF,
} from "../../storage/offline/repair/testing/repair-fixture.ts";
import { NO_REPAIRS, SelfRepair } from "./self-repair.ts";

const PEER = 0xa2n;
const DAMAGE = new DatabaseDamage(PATHS.databasePath, "a row is invalid");

/** Lets a running member that has applied entry 45 fetch the database of its only peer. */
async function fetchFor(cause, { firstCommand = undefined, spareBytes = SEGMENT_BYTES } = {}) {
  const { disk, peers } = RepairFixture.whole();
  peers.serve("peer", { index: 47, term: 3, firstCommand });
  const image = peers.images.get("peer")!;
  disk.capacityBytes = disk.usedBytes() + image.length + spareBytes;
  const requestedIndexes: number[] = [];
  const transport = {
    request(_peer, name, body, _timeoutMs, respond) {
      if (name === OPEN_REQUEST) {
        requestedIndexes.push(...decodeNumbers(body, 1)!);
        respond({ status: 0, body: encodeNumbers(1, image.length) });
      } else if (name === READ_REQUEST) {
        const [, offset] = decodeNumbers(body, 2)!;
        respond({ status: 0, body: image.subarray(offset, offset + CHUNK_BYTES) });
      }
    },
  };
  const [clock, logger] = [new SimClock(), new RecordingLogger()];
  const options = { ...PATHS, disk, clock, logger, transport, walSegmentBytes: SEGMENT_BYTES };
  const membership = {
    members: () => [SELF, PEER].map((id) => ({ ...memberOf(id), clientUrls: ["http://a"] })),
  };
  const divergence = new DivergenceWatch({
    ...options,
    chain: new EntryChain(),
    records: new DivergenceRecords(disk, PATHS.dataDirectory),
    membership,
    memberId: SELF,
    peerRequests: new PeerRequests(),
  });
  const member = {
    memberId: SELF,
    node: { appliedIndex: () => 45 },
    state: { membership },
    parts: { divergence },
  };
  const locks = { hold() {}, release() {}, abandonReplaced() {} };
  const repair = new SelfRepair({ options, archive: null }, locks, NO_REPAIRS);
  let fetched = null;
  void repair.fetchForRunning({ member, setReceivingDatabase() {} }, cause).then((ending) => {
    fetched = ending.fetched;
  });
  for (let turn = 0; turn < 20; turn++) {
    clock.advance(1);
    await setImmediate();
  }
  return { repair, fetched, divergence, requestedIndexes, log: () => logger.messages().join("\n") };
}

test("the running member learns of a divergence that its repair finds", async () => {
  const { fetched, divergence } = await fetchFor(DAMAGE, { firstCommand: "another command" });
  expect([fetched, divergence.hasDiverged(PEER)]).toEqual([null, true]);
});

test("a repair leaves room for a segment of the log", async () => {
  expect((await fetchFor(DAMAGE, { spareBytes: SEGMENT_BYTES - 1 })).fetched).toBeNull();
  const { repair, fetched } = await fetchFor(DAMAGE);
  expect((await repair.install(fetched, DAMAGE)).count).toBe(1);
});

test("a member that missed a restore fetches the state after it, which does not count as a repair", async () => {
  const cause = new MissedRestore("image", "it is missing");
  const { repair, fetched, requestedIndexes, log } = await fetchFor(cause);
  expect(requestedIndexes).toEqual([46]);
  expect((await repair.install(fetched, cause)).count).toBe(0);
  expect(log()).toContain("replaced the outdated database");
  expect(log()).not.toMatch(/corrupt|repair/);
});
