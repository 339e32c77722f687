import { expect, test } from "bun:test";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { FaultStore } from "../../io/testing/fault-store.ts";
import { logName, mergedName } from "../format/names.ts";
import { ArchivedLog } from "../testing/archived-log.ts";
import { listLogFrom, logAfter } from "./log-files.ts";

const TIMELINE = "0000000000000005-0001";
const single = (number) => logName(TIMELINE, number);
const merged = (first, last) => mergedName(TIMELINE, first, last);

test.each([
  ["later single objects follow it", [merged(5, 14), single(15)], []],
  ["the last single objects are lost", [merged(5, 20)], [merged(11, 12)]],
])("a listing from a base has a merged file that begins earlier if %s", async (_, log, others) => {
  const store = new FaultStore();
  for (const name of [...log, ...others]) store.objects.set(name, EMPTY_BYTES);
  const { files, gap } = logAfter(
    await listLogFrom(new ArchivedLog(store).files, TIMELINE, 10),
    10,
  );
  expect([files.map(({ name }) => name), gap]).toEqual([log, null]);
});
