import { expect, spyOn, test } from "bun:test";
import { encodeDeleteRangeRequest, encodePutRequest } from "../../../api/index.ts";
import { utf8 } from "../../../base/bytes.ts";
import { openTestDatabase } from "../../../database/testing/open-test-database.ts";
import { FaultDisk } from "../../../io/testing/fault-disk.ts";
import { CommandKind } from "../../../state/machine/index.ts";
import { commandOf, MachineFixture } from "../../../state/machine/testing/machine-fixture.ts";
import { databaseProblem } from "../check-database.ts";
import { convertRemainingLog } from "./remaining-log.ts";

test("only committed entries reach the database, even if a later one is spilled to its file", () => {
  const count = 600;
  const puts = Array.from({ length: count }, (_, at) =>
    commandOf(CommandKind.put, 1, encodePutRequest, { key: utf8(`k${at}`.padEnd(4000)) }),
  );
  const all = { key: utf8("k"), range_end: utf8("l") };
  const commands = [...puts, commandOf(CommandKind.deleteRange, 1, encodeDeleteRangeRequest, all)];
  const entries = commands.map((data, at) => ({ term: 1, index: at + 1, kind: 0, data }));
  const disk = new FaultDisk();
  const database = openTestDatabase(disk);
  const spill = spyOn(database, "spillNow");
  const log = { entries, hardState: { commit: count }, metadata: { memberId: 1n } };
  expect(convertRemainingLog(database, log).entries).toMatchObject([{ index: count + 1 }]);
  expect(spill).toHaveBeenCalled();
  database.close();
  expect(databaseProblem(disk, "db")).toBeNull();
  const { store, machine } = new MachineFixture(disk);
  expect([machine.appliedIndex(), store.keyCount()]).toEqual([count, count]);
});
