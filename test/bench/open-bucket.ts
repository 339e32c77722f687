/** The part of `bench:open` for buckets, with and without the option `shared`. Every request takes 30 ms. */
import { S3StandIn } from "../e2e/archive/s3-stand-in.ts";
import { DrivenProgram } from "../support/driven-program.ts";

const SHARED = { shared: true };
const PUT = 'void (await kv.put("key", "value"))';

export async function measureBuckets(project, pacedSeconds) {
  await using bucket = new S3StandIn();
  using running = new DisposableStack();
  let requests = {};
  bucket.onRequest = (kind) => {
    requests[kind] = (requests[kind] ?? 0) + 1;
    return Bun.sleep(30);
  };
  const start = async (name, options) => {
    const program = running.use(new DrivenProgram(project, bucket.environment));
    await program.open(`s3://bucket/${name}`, options);
    await program.run(PUT);
    return program;
  };
  const measure = async (name, programs, call, seconds, intervalMs = 0) => {
    const [times, startMs] = [[], performance.now()];
    let failures = 0;
    requests = {};
    const repeat = async (program) => {
      for (let round = 0; performance.now() < startMs + seconds * 1000; round++) {
        if (intervalMs > 0)
          await Bun.sleep(
            Math.max(0, startMs + (round + Math.random()) * intervalMs - performance.now()),
          );
        const sentMs = performance.now();
        if ((await program.attempt(call)).error === undefined)
          times.push(performance.now() - sentMs);
        else failures++;
      }
    };
    await Promise.all(programs.map(repeat));
    times.sort((one, other) => one - other);
    const [median, p99] = [0.5, 0.99].map((part) =>
      times[Math.floor(times.length * part)].toFixed(1),
    );
    const rate = ((times.length * 1000) / (performance.now() - startMs)).toFixed(1);
    const costs = Object.entries(requests).map(
      ([kind, sum]) => `${(sum / times.length).toFixed(2)} ${kind}`,
    );
    console.log(
      `${name}: median ${median} ms, p99 ${p99} ms, ${rate}/s, ${failures} failed; ${costs.join(", ")}`,
    );
  };

  for (const [name, options] of Object.entries({ default: {}, shared: SHARED })) {
    using program = await start(name, options);
    await measure(`${name}, put`, [program], PUT, 15);
    await measure(`${name}, get`, [program], 'void (await kv.get("key"))', 5);
  }
  // Each program is killed as soon as its write has returned, so only that call can complete the base.
  for (const megabytes of [10, 40]) {
    const name = `large-${megabytes}`;
    using owner = await start(name, {});
    await owner.run(`{ for (let at = 0; at < ${megabytes * 20}; at += 20) await Promise.all(Array.from({ length: 20 },
      (_, each) => kv.put("k" + (at + each), crypto.getRandomValues(new Uint8Array(50_000))))); await kv.close(); }`);
    (await start(name, SHARED)).signal("SIGKILL");
    bucket.aheadMs += 2 * 86_400_000;
    const bases = () =>
      bucket
        .names("/base/")
        .filter((each) => each.startsWith(`${name}/`))
        .at(-1);
    const [before, startMs] = [bases(), performance.now()];
    (await start(name, SHARED)).signal("SIGKILL");
    const outcome = bases() === before ? "no base" : "a new base";
    console.log(
      `${megabytes} MB, start and one put: ${Math.round(performance.now() - startMs)} ms, ${outcome}`,
    );
  }
  const programs = [];
  while (programs.length < 8) programs.push(await start("eight", SHARED));
  await measure("eight programs, saturated", programs, PUT, 30);
  await measure("eight programs, one put a second", programs, PUT, pacedSeconds, 8000);
}
