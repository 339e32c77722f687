import { expect, test } from "bun:test";
import { TokenBucket } from "./token-bucket.ts";

function takeAll(bucket, nowMs) {
  let count = 0;
  for (; count < 1000 && bucket.waitMs(nowMs) === 0; count++) bucket.take(1);
  return count;
}

test("a bucket refills at its rate, and holds the tokens of one second", () => {
  const bucket = new TokenBucket(5000);
  bucket.setRate(8);
  expect([5000, 5125, 5625, 60_000].map((nowMs) => takeAll(bucket, nowMs))).toEqual([8, 1, 4, 8]);
  expect(bucket.waitMs(60_000.5)).toBe(125);
});

test("only a different rate fills the bucket, and a rate of 0 is no limit", () => {
  const bucket = new TokenBucket(0);
  const counts = [8, 8, 3, 0].map((rate) => {
    bucket.setRate(rate);
    return takeAll(bucket, 0);
  });
  expect(counts).toEqual([8, 0, 3, 1000]);
});
