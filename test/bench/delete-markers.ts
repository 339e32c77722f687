// Times a restore, a start and an audit on a versioned bucket of MinIO whose log has many delete markers.
//   TMPDIR=/dev/shm bun test/bench/delete-markers.ts [MARKERS]
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { mergedName } from "../../src/archive/format/names.ts";
import { openStore } from "../e2e/archive/open-store.ts";
import { createVersionedBucket, startS3 } from "../e2e/archive/s3-server.ts";
import { cairnCommand } from "../support/cairn-command.ts";
import { runProgram } from "../support/run-program.ts";
import {
  memberFlags,
  newDirectory,
  removeServerDirectories,
  start,
} from "../support/server-process.ts";

const MARKERS = Number(process.argv[2] ?? 200_000);
const OBJECTS_PER_MERGE = 1000;
const ARCHIVE = "s3://versioned/store";
const LIMIT_MS = 900_000;

const server = await startS3("minio");
const { environment } = server;
const flags = [...(await memberFlags()), "--in-memory", "--archive-sync", `--archive=${ARCHIVE}`];
const url = flags[1].split("=")[1];
const store = openStore(ARCHIVE, environment);

async function timed(what, work) {
  const startMs = performance.now();
  await work();
  console.log(`${what}: ${((performance.now() - startMs) / 1000).toFixed(1)} s`);
}

async function awaitPage(path, pattern) {
  const signal = AbortSignal.timeout(LIMIT_MS);
  while (
    !pattern.test(
      await fetch(url + path, { signal }).then(
        (page) => page.text(),
        () => "",
      ),
    )
  ) {
    signal.throwIfAborted();
    await Bun.sleep(200);
  }
}

/** Copies one real marker on MinIO's disk, under names that sort before the live objects. */
async function addMarkers(folder) {
  await store.create(`${folder}-`, new Uint8Array(1));
  await store.remove(`${folder}-`);
  const original = join(environment.HOME, "data/versioned/store", `${folder}-`);
  const marker = readFileSync(join(original, "xl.meta"));
  for (let number = 1; number < MARKERS; number++) {
    mkdirSync(original + number);
    writeFileSync(join(original + number, "xl.meta"), marker);
  }
}

try {
  await createVersionedBucket(server, "versioned");
  const first = await start(flags, environment);
  const put = () => fetch(`${url}/kv/greeting`, { method: "PUT", body: "hello" });
  const timeline = (await store.list("timelines/"))[0].name.split("/")[1];
  const bases = () => store.list(`${timeline}/base/`);
  const mergedCount = MARKERS / OBJECTS_PER_MERGE;
  // The markers lie before the latest base. A member replaces a base that is missing.
  for (let count = 0; count <= mergedCount || (await bases()).length === 0; count++) await put();
  for (const { name } of await bases()) await store.remove(name);
  while ((await bases()).length === 0) await put();
  await put();
  await first.stop();
  // Each merge that left markers also wrote an object. Only its name matters here.
  for (let number = 1; number < mergedCount; number++) {
    await store.create(mergedName(timeline, number, number + 1), new Uint8Array(1));
  }
  await addMarkers(`${timeline}/log/`);
  await timed("restore", async () => {
    const cmd = [...cairnCommand("util"), "restore", `--from=${ARCHIVE}`, "--data-dir=restored"];
    const ended = await runProgram({ cmd, cwd: newDirectory(), environment, limitMs: LIMIT_MS });
    if (ended.code !== 0) throw new Error(ended.stderr);
  });
  await timed("start", async () => {
    await start(flags, environment, {}, /Running/);
    await awaitPage("/kv/greeting", /hello/);
  });
  await timed("first audit, which begins after 5 s", () =>
    awaitPage("/metrics", /^cairn_archive_timeline_not_current 0/m),
  );
} finally {
  removeServerDirectories();
  await server.stop();
}
