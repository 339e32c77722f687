import { expect, test } from "bun:test";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { durableIdentity } from "./database-identity.ts";

test("an identity that has been returned survives a power failure, and a missing one is an error", () => {
  const identity = `${"7".padStart(16, "0")}${"ab".repeat(8)}`;
  for (let seed = 0; seed < 16; seed++) {
    const disk = new FaultDisk();
    disk.makeDirectory("/wal");
    disk.syncDirectory("/");
    expect(() => durableIdentity(disk, "/wal", 7n)).toThrow("has no identity file");
    disk.open(`/wal/identity.${identity}`, { create: true }).close();
    expect(durableIdentity(disk, "/wal", 7n)).toBe(identity);
    disk.crash(seed);
    expect(disk.list("/wal")).toEqual([`identity.${identity}`]);
  }
});
