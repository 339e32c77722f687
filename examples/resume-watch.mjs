// A consumer that handles every order at least once, also after a restart, a compaction or a restore.
import { CompactedError } from "cairn-kv/client";
import { startMember } from "cairn-kv/member";

// A store in memory for this example. A service calls connect("http://…") of cairn-kv/client.
const member = await startMember();
const kv = member.connect();
const ORDERS = "orders/";
/** Holds the revision up to which all changes have been handled. */
const PROGRESS = "shipping/seen";

/** Yields the changes since the stored progress. A change counts as handled when the next one is requested. */
async function* changes() {
  let after = (await kv.get(PROGRESS))?.json() ?? 0;
  for (let isCompacted = false; ; isCompacted = true) {
    try {
      if (isCompacted) after = yield* changesFromList(after);
      for await (const change of kv.watch(ORDERS, { after })) {
        yield change;
        // The same revision may have further changes, so only the previous one is complete.
        after = change.entry.revision - 1;
        await kv.put(PROGRESS, { json: after });
      }
    } catch (error) {
      if (!(error instanceof CompactedError)) throw error;
    }
  }
}

/** Yields the latest value of each order that has changed, but no deletions. Returns the revision of the list. */
async function* changesFromList(after) {
  const orders = kv.list(ORDERS);
  const missed = [];
  for await (const entry of orders) {
    // If the progress is ahead of the store, it belongs to a history that a restore has undone.
    if (entry.revision > after || after > orders.revision) missed.push(entry);
  }
  for (const entry of missed) yield { type: "put", entry, before: null };
  const revision = orders.revision ?? after;
  await kv.put(PROGRESS, { json: revision });
  return revision;
}

/** Stands for one run of the service, which stops after it has shipped the order `last`. */
async function shipUntil(last) {
  const shipped = [];
  for await (const { entry } of changes()) {
    shipped.push(entry.value);
    if (entry.value === last) break;
  }
  console.log("shipped", shipped.join(", "));
  return shipped;
}

for (const [id, item] of ["tea", "milk", "rice"].entries()) await kv.put(`${ORDERS}${id}`, item);
await shipUntil("rice");

// While the service is down, orders arrive and the history is compacted.
await kv.put(`${ORDERS}3`, "salt");
const { revision } = await kv.put(`${ORDERS}4`, "oil");
await kv.etcd.compact({ revision });

// Some orders are delivered again, so shipping must tolerate duplicates.
const shipped = await shipUntil("oil");
if (shipped.includes("tea") || !shipped.includes("salt"))
  throw new Error("the wrong orders arrived");
await kv.close();
await member.stop();
