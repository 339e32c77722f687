import { expect, test } from "bun:test";
import { gzipSync } from "node:zlib";
import { decodeTxnRequest, encodeTxnResponse, type TxnResponseInit } from "../../../api/index.ts";
import { compareBytes, utf8Text } from "../../../base/bytes.ts";
import { envelope } from "../load/request-source.ts";
import { objectKey, objectRange, parsePodNumber } from "./keys.ts";
import { PodStep, Resource, ratesPerSecond, SteadySchedule, type Workload } from "./model.ts";
import { FillSchedule, ObjectTable, type Population } from "./population.ts";
import { parseScheduledMs, Values } from "./values.ts";
import { WriteSource } from "./write-source.ts";

const WORKLOAD: Workload = {
  podsPerNode: 30,
  podLifetimeMs: 600_000,
  listIntervalMs: 300_000,
  compactIntervalMs: 10_000,
  seed: 1,
};
const values = new Values(1);

function takeWrites(nodes: number, seed: number, count: number) {
  const schedule = new SteadySchedule(WORKLOAD, nodes, seed);
  return Array.from({ length: count }, () => {
    const { resource, object, step } = schedule;
    schedule.advance();
    return { resource, object, step };
  });
}

function respond(source: WriteSource, slot: number, response: TxnResponseInit): string | null {
  const bytes = Buffer.from(envelope((writer) => encodeTxnResponse(writer, response)));
  source.onBytes(slot, bytes, 0, bytes.length);
  return source.onResponse(slot, true, 1);
}

test("all rates are proportional to the number of nodes", () => {
  expect(ratesPerSecond(WORKLOAD, 1000)).toEqual({
    leaseWrites: 100,
    podWrites: 400,
    reads: 250,
    lists: 0.1,
  });
  expect(ratesPerSecond(WORKLOAD, 5000)).toEqual({
    leaseWrites: 500,
    podWrites: 2000,
    reads: 1250,
    lists: 0.5,
  });
});

test("every node renews its lease once in ten seconds", () => {
  const writes = takeWrites(100, 1, 1000);
  for (const tenSeconds of [writes.slice(0, 500), writes.slice(500)]) {
    const leases = tenSeconds.filter(({ resource }) => resource === Resource.leases);
    expect(leases.map(({ object }) => object).sort((a, b) => a - b)).toEqual([
      ...Array(100).keys(),
    ]);
  }
});

test("every pod is replaced once in its lifetime, with its steps in order", () => {
  const lastSteps = new Map<number, number>();
  const deleted: number[] = [];
  for (const { resource, object, step } of takeWrites(100, 1, 50 * 600)) {
    if (resource !== Resource.pods) continue;
    const last = lastSteps.get(object);
    if (last !== undefined) expect(step).toBe((last + 1) % 8);
    else expect([PodStep.create, PodStep.delete]).not.toContain(step as never);
    lastSteps.set(object, step);
    if (step === PodStep.delete) deleted.push(object);
  }
  expect(deleted.sort((a, b) => a - b)).toEqual([...Array(3000).keys()]);
});

test("the seed determines the schedule and the values", () => {
  expect(takeWrites(50, 7, 200)).toEqual(takeWrites(50, 7, 200));
  expect(takeWrites(50, 7, 200)).not.toEqual(takeWrites(50, 8, 200));
  const build = (from: Values) => from.build(Resource.pods, 3, 0, PodStep.bind, 5).slice();
  expect(build(new Values(1))).toEqual(build(values));
  expect(build(new Values(2))).not.toEqual(build(values));
});

test("pods have 10 to 20 KB, compress about 4:1, and carry their scheduled time", () => {
  for (let pod = 0; pod < 200; pod++) {
    const value = values.build(Resource.pods, pod, pod % 3, pod % PodStep.delete, pod + 0.25);
    expect(value.length).toBeWithin(10_000, 20_001);
    expect(value.length / gzipSync(value).length).toBeWithin(3.5, 4.5);
    expect(value.length / Bun.zstdCompressSync(value).length).toBeWithin(3.5, 5);
    expect(parseScheduledMs(value)).toBe(pod + 0.25);
  }
});

test("a range of objects contains all generations of exactly those objects", () => {
  const { key, range_end } = objectRange(Resource.pods, 1000, 2000);
  const contains = (pod: number, generation: number) => {
    const name = objectKey(Resource.pods, pod, generation);
    expect(parsePodNumber(name)).toBe(pod);
    return compareBytes(key, name) <= 0 && compareBytes(name, range_end) < 0;
  };
  const found = [contains(999, 7), contains(1000, 0), contains(1999, 7), contains(2000, 0)];
  expect(found).toEqual([false, true, true, false]);
});

test("a fill creates only the missing objects", () => {
  const population: Population = [new ObjectTable(2), new ObjectTable(3)];
  population[Resource.leases].revisions.set([5, 0]);
  population[Resource.pods].revisions.set([0, 6, 0]);
  const schedule = new FillSchedule(population);
  const created = Array.from({ length: schedule.total }, () => {
    const write = [schedule.resource, schedule.object];
    schedule.advance();
    return write;
  });
  expect(created).toEqual([
    [Resource.leases, 1],
    [Resource.pods, 0],
    [Resource.pods, 2],
  ]);
});

test("each write is guarded by the revision of the previous one, and waits for it", () => {
  const steps = [PodStep.terminating, PodStep.delete, PodStep.create, PodStep.bind];
  const schedule = {
    resource: Resource.pods,
    object: 0,
    step: steps.shift()!,
    advance: () => {
      schedule.step = steps.shift()!;
    },
  };
  const population: Population = [new ObjectTable(0), new ObjectTable(1)];
  population[Resource.pods].revisions[0] = 9;
  const source = new WriteSource(schedule, population, values);
  const sent = [10, 11, 12].map((revision) => {
    expect(source.isReady()).toBe(true);
    const { compare, success, failure } = decodeTxnRequest(source.next(0, 0, 0).slice(5));
    expect(source.isReady()).toBe(false);
    expect(respond(source, 0, { header: { revision }, succeeded: true })).toBeNull();
    const kind = success[0]!.request_put === undefined ? "delete" : "put";
    return [utf8Text(compare[0]!.key), compare[0]!.mod_revision, kind, failure.length];
  });
  const name = "/cairn-bench/kubernetes/pods/ns-00000/pod-00000000";
  expect(sent).toEqual([
    [`${name}-00000`, 9, "put", 0],
    [`${name}-00000`, 10, "delete", 0],
    [`${name}-00001`, 0, "put", 0],
  ]);
  source.next(0, 0, 0);
  expect(respond(source, 0, { header: { revision: 13 } })).toStartWith("conflict");
  expect(source.written[Resource.pods]).toMatchObject({ count: 3, latest: 12 });
});
