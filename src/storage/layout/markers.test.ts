import { expect, test } from "bun:test";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { clearMarker, readMarkers, setMarker } from "./markers.ts";

test("marks are as they were left after a power cut, also the one that was removed", () => {
  for (let seed = 0; seed < 20; seed++) {
    const disk = new FaultDisk();
    disk.makeDirectory("/data/member");
    for (const directory of ["", "/data"]) disk.syncDirectory(directory);
    for (const marker of ["followsEtcd", "isCutOver"]) setMarker("/data", marker, disk);
    disk.crash(seed);
    expect(readMarkers("/data", disk)).toMatchObject({ followsEtcd: true, isCutOver: true });
    clearMarker("/data", "followsEtcd", disk);
    disk.crash(seed);
    expect(readMarkers("/data", disk)).toMatchObject({ followsEtcd: false, isCutOver: true });
  }
});

test.each([
  ["follows-etcd", "followsEtcd"],
  ["cut-over", "isCutOver"],
  ["archive.joined", "hasJoined"],
  ["archive.fork", "isForkPending"],
])("the file %s of a released version is read as %s", (file, marker) => {
  const disk = new FaultDisk();
  disk.makeDirectory("/data/member");
  disk.open(`/data/member/${file}`, { create: true }).close();
  const found = Object.entries(readMarkers("/data", disk)).filter(([, isSet]) => isSet);
  expect(found).toEqual([[marker, true]]);
});
