// The work of a program during a deploy. It runs on every runtime, and reports what a handover must not cause.
import { rmSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

/** A start of the member must not outlast it on any machine. */
const ttl = "5m";

/** Returns a function that ends the traffic, and resolves with its faults. The programs of a store share `folder`. */
export async function startTraffic(kv, name, folder) {
  const faults = [];
  const stop = new AbortController();
  const { signal } = stop;
  const note = (error) => signal.aborted || faults.push(String(error));
  const { revision } = await kv.put(name, "0");
  let [count, seen] = [0, 0];
  const watch = async () => {
    for await (const { entry } of kv.watch(name, { after: revision })) {
      if (Number(entry.text()) !== ++seen) faults.push(`event ${seen} had ${entry.text()}`);
    }
  };
  /** The file system notices a second holder. */
  const hold = async (file, lock, work) => {
    writeFileSync(`${folder}/${file}`, "", { flag: "wx" });
    try {
      await work();
      if (lock.signal.aborted) note(`${file} was lost`);
    } finally {
      rmSync(`${folder}/${file}`);
    }
  };
  const lead = async () => {
    const stopped = new Promise((resolve) => signal.addEventListener("abort", resolve));
    for await (const term of kv.elect("election", name, { signal, ttl })) {
      term.signal.addEventListener("abort", () => note("the election was lost"));
      return await hold("leader", term, () => stopped);
    }
  };
  const write = async () => {
    while (!signal.aborted) {
      const lock = await kv.lock("mutex", { ttl });
      await hold("holder", lock, async () => {
        if ((await kv.increment(name)) !== ++count)
          faults.push(`write ${count} was not applied once`);
      });
      await lock.release();
      await sleep(100);
    }
  };
  watch().catch(note);
  const loops = [lead().catch(note), write().catch((error) => faults.push(String(error)))];
  return async () => {
    stop.abort();
    await Promise.all(loops);
    // A missing event is a fault that only a time limit can show.
    for (let turn = 0; seen < count && turn < 3000; turn++) await sleep(10);
    return seen === count ? faults : [...faults, `${seen} of ${count} writes were watched`];
  };
}
