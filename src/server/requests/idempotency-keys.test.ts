import { expect, mock, test } from "bun:test";
import { createHash } from "node:crypto";
import { newBunDigest } from "../../io/bun/index.ts";
import { IdempotencyKeys } from "./idempotency-keys.ts";

const sha256 = (text, bytes) =>
  createHash("sha256")
    .update(text)
    .digest("hex")
    .slice(0, 2 * bytes);

test("a write has the identity of earlier releases, whichever write came before it", () => {
  let hashCount = 0;
  const willFind = mock();
  const keys = new IdempotencyKeys({
    records: { willFind },
    newDigest: (algorithm) => {
      hashCount++;
      return newBunDigest(algorithm);
    },
  });
  const hashCounts = ["/a", "/a", "/b", "ann/b", "bob/b", "bob/a", "/a"].map((write) => {
    const [user, key] = write.split("/");
    hashCount = 0;
    keys.isRecorded(user, key);
    const wrapped = keys.wrap(user, { idempotencyKey: key }, 1, Uint8Array.of(7), Uint8Array.of(9));
    const id = sha256(user, 8) + sha256(key, 16);
    expect([willFind.mock.lastCall[0].toHex(), wrapped.toHex()]).toEqual([
      id,
      `01${id}${sha256("\x01\x07", 16)}000907`,
    ]);
    return hashCount;
  });
  expect(hashCounts).toEqual([3, 1, 2, 3, 3, 2, 3]);
});
