import { expect, spyOn, test } from "bun:test";
import { DiskError, MemoryDisk } from "../../io/index.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { LeaseExpiries } from "./lease-expiries.ts";

const path = "/data/expiries";

function newDisk() {
  const disk = new MemoryDisk();
  disk.makeDirectory("/data");
  return disk;
}

const inTerm = (disk, term, clock = new SimClock()) =>
  new LeaseExpiries({ disk, clock, path, term });

test("the latest times count in the next term, but not after another member has run", () => {
  const disk = newDisk();
  const first = inTerm(disk, 4);
  first.record(-7n, 1000);
  first.record(8n, 2000);
  first.record(-7n, 3000);
  expect([...inTerm(disk, 5).read()]).toEqual([
    [-7n, 3000],
    [8n, 2000],
  ]);
  expect(inTerm(disk, 6).read().size).toBe(0);
});

test("the file does not grow with leases that have ended, and keeps the others", () => {
  const disk = newDisk();
  const expiries = inTerm(disk, 1);
  for (let id = 1n; id <= 1000n; id++) {
    expiries.record(id, Number(id));
    if (id > 10n) expiries.forget(id);
  }
  const times = inTerm(disk, 2).read();
  expect(times.size).toBe(11);
  for (let id = 1n; id <= 10n; id++) expect(times.get(id)).toBe(Number(id));
});

test("after a failed write, no outdated time remains", () => {
  const disk = newDisk();
  const expiries = inTerm(disk, 1);
  expiries.record(1n, 1000);
  using _write = spyOn(Object.getPrototypeOf(disk.open(path)), "writeAt").mockImplementation(() => {
    throw new DiskError("write", path, "ENOSPC", "no space left on device");
  });
  expiries.record(1n, 2000);
  expect(inTerm(disk, 2).read().size).toBe(0);
});

test("a renewal is written before it is acknowledged, unless the disk hangs", () => {
  const [disk, clock, probes, storedAtAcknowledgement] = [newDisk(), new SimClock(), [], []];
  disk.probe = (_path, _access, done) => probes.push(done);
  const expiries = inTerm(disk, 1, clock);
  const stored = () => inTerm(disk, 2).read().get(1n);
  const renew = (ms) => {
    expiries.record(1n, ms);
    expiries.whenRecorded(() => storedAtAcknowledgement.push(stored()));
  };
  renew(10);
  renew(20);
  probes.pop()();
  renew(30);
  clock.advance(500);
  renew(40);
  expect([storedAtAcknowledgement, probes.length]).toEqual([[10, 20, 20, 20], 1]);
  probes.pop()();
  expect(stored()).toBe(40);
});
