/** The part of `bench:open` for buckets, with and without the option `shared`, on a mock of S3 that delays each request. */
import { SeededRandom } from "../../src/io/testing/seeded-random.ts";
import { testSeed } from "../../src/io/testing/test-seed.ts";
import { SharedSite } from "../e2e/client/shared-site.ts";

const PUT = 'void (await kv.put("key", "value"))';
const GET = 'void (await kv.get("key"))';
/** List prices of S3 Standard, in dollars for a million requests. */
const PRICES = { PUT: 5, LIST: 5, GET: 0.4, DELETE: 0 };

export async function measureBuckets(project) {
  for (const shared of [false, true]) {
    const name = (call, goalMs) =>
      shared ? `shared, ${call} (goal ${goalMs} ms)` : `default, ${call}`;
    await measure(project, name("put", 50), { shared, seconds: 15 });
    await measure(project, name("get", 45), { shared, seconds: 5, call: GET });
  }
  await measure(project, "shared, eight programs, saturated", { count: 8, seconds: 20 });
}

export function measurePaced(project, seconds) {
  const load = { count: 8, seconds, requestMs: 60, intervalMs: 8000 };
  return measure(project, "shared, eight programs, a put a second, 60 ms (goal 0 failed)", load);
}

/** With `intervalMs`, each program calls once in every interval, at a random time. */
async function measure(project, name, load) {
  const { shared = true, call = PUT, count = 1, seconds, requestMs = 30, intervalMs = 0 } = load;
  await using site = new SharedSite(project);
  const [programs, times, errors, requests] = [[], [], [], {}];
  while (programs.length < count) {
    programs.push(await site.start({ shared, timeout: undefined }));
    await programs.at(-1).run(PUT);
  }
  site.bucket.onRequest = (kind) => {
    requests[kind] = (requests[kind] ?? 0) + 1;
    return Bun.sleep(requestMs);
  };
  const random = new SeededRandom(testSeed);
  const startMs = performance.now();
  const elapsedMs = () => performance.now() - startMs;
  const timed = `{ const sentMs = performance.now(); ${call}; return performance.now() - sentMs; }`;
  const repeat = async (program) => {
    for (let round = 0; Math.max(elapsedMs(), round * intervalMs) < seconds * 1000; round++) {
      const waitMs = (round + random.next()) * intervalMs - elapsedMs();
      if (waitMs > 0) await Bun.sleep(waitMs);
      const { value, error } = await program.attempt(timed);
      if (error === undefined) times.push(value);
      else errors.push(error);
    }
  };
  await Promise.all(programs.map(repeat));
  report(name, { times, errors, requests, elapsedMs: elapsedMs() });
}

export function report(name, { times, errors, requests, elapsedMs }) {
  times.sort((one, other) => one - other);
  const [median, p99] = [0.5, 0.99].map((part) =>
    times[Math.floor(times.length * part)]?.toFixed(1),
  );
  const rate = ((times.length * 1000) / elapsedMs).toFixed(1);
  const perCall = (kind) => (requests[kind] ?? 0) / times.length;
  const counts = Object.keys(PRICES).map((kind) => `${perCall(kind).toFixed(2)} ${kind}`);
  const dollars = Object.keys(PRICES).reduce((sum, kind) => sum + perCall(kind) * PRICES[kind], 0);
  console.log(`${name}: median ${median} ms, p99 ${p99} ms, ${rate}/s, ${errors.length} failed`);
  console.log(
    `  ${times.length} calls, each with ${counts.join(", ")}; $${dollars.toFixed(2)} for a million`,
  );
  for (const error of new Set(errors)) console.log(`  ${error}`);
  if (errors.length > 0) process.exitCode = 1;
}
