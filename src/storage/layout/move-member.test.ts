import { expect, test } from "bun:test";
import { FaultDisk, PowerCut } from "../../io/testing/fault-disk.ts";
import { finishMemberMove, moveMemberAside, moveMemberIn } from "./move-member.ts";

const FILES = ["epoch.json", "snap/db", "wal/0.wal", "wal/1.wal"];
const NONE = FILES.map(() => null);
const filledWith = (byte) => FILES.map(() => byte);

function writeMember(disk, directory, byte) {
  for (const name of ["snap", "wal"]) disk.makeDirectory(`${directory}/${name}`);
  for (const name of FILES) {
    const file = disk.open(`${directory}/${name}`, { create: true });
    file.writeAt(Uint8Array.of(byte), 0, 1, 0);
    file.syncNow();
    file.close();
  }
  for (const name of ["", "/snap", "/wal"]) disk.syncDirectory(directory + name);
}

function readMember(disk, directory) {
  const paths = FILES.map((name) => `${directory}/${name}`);
  return paths.map((path) => (disk.exists(path) ? disk.contents(path)[0] : null));
}

test.each([
  [[]],
  [["/data/member"]],
  [["/data/member/wal"]],
  [["/data/member", "/data/member/snap"]],
])(
  "after a power cut, a start finds the old files, none or the new ones; mount points: %j",
  (mountPoints) => {
    const seen = new Set();
    for (let cut = 0, isDone = false; !isDone; cut++) {
      const disk = new FaultDisk();
      writeMember(disk, "/data/member", 1);
      writeMember(disk, "/data/member.next", 2);
      for (const path of mountPoints) disk.makeDirectory(`${path}/lost+found`);
      disk.mountPoints.push(...mountPoints);
      disk.crashAfter = disk.operationCount + cut;
      try {
        moveMemberAside(disk, "/data", "member.replaced");
        moveMemberIn(disk, "/data", "/data/member.next");
        isDone = true;
      } catch (error) {
        if (!(error instanceof PowerCut)) throw error;
      }
      disk.crash(cut);
      finishMemberMove(disk, "/data");
      const found = readMember(disk, "/data/member");
      expect(found).toEqual(filledWith(isDone ? 2 : found[0]));
      expect(readMember(disk, "/data/member.replaced")).toEqual(
        found[0] === 1 ? NONE : filledWith(1),
      );
      for (const path of mountPoints) expect(disk.list(path)).toContain("lost+found");
      if (isDone) expect(disk.list("/data")).toEqual(["member", "member.replaced"]);
      seen.add(found[0]);
    }
    expect([...seen]).toContainValues([null, 2]);
  },
);

test("the files that were moved in survive any power cut", () => {
  for (let seed = 0; seed < 32; seed++) {
    const disk = new FaultDisk();
    writeMember(disk, "/data/member.next", 2);
    moveMemberIn(disk, "/data", "/data/member.next");
    disk.crash(seed);
    expect(readMember(disk, "/data/member")).toEqual(filledWith(2));
  }
});
