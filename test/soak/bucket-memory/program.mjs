// The application in the container. It reads its task from its argument, and prints what was acknowledged.
import { randomBytes } from "node:crypto";
import { open } from "cairn-kv";

const { step, history, ownMib, valueBytes, keyCount, writeCount, batch, retention, isClean } =
  JSON.parse(process.argv[2]);
const WRITERS = 6;
globalThis.own = Buffer.alloc(ownMib << 20, 1);
const kv = await open("s3://bucket/store", { history: retention, timeout: 120_000 });
const report = { writes: 0, keys: 0, revisions: 0, rejection: null };

/** Writes a batch of keys in one transaction. A queue deletes an old batch for each new one. */
async function write(number) {
  const prefixOf = (each) => `k/${history === "overwrite" ? each % keyCount : each}/`;
  await kv.transaction(async (t) => {
    for (let at = 0; at < batch; at++) t.put(prefixOf(number) + at, randomBytes(valueBytes));
  });
  if (history === "queue") await kv.deleteAll(prefixOf(number - keyCount * WRITERS));
  report.writes++;
}

async function runWriter(_, first) {
  for (let number = first; number < writeCount && report.rejection === null; number += WRITERS) {
    await write(number).catch((error) => {
      if (error.code !== "LIMIT") throw error;
      report.rejection = error.message;
    });
  }
}

if (step === "write") await Promise.all(Array.from({ length: WRITERS }, runWriter));
if (step === "write") await kv.delete("k/0/0");
for await (const { revision } of kv.list("k/")) {
  report.keys++;
  report.revisions += revision;
}
if (step === "empty") {
  await kv.deleteAll("k/");
  await write(0);
}
if (isClean) await kv.close();
console.log(JSON.stringify(report));
if (!isClean) setInterval(() => {}, 1000);
