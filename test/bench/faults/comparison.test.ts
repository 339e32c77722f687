import { expect, test } from "bun:test";
import { tableLine, worseFigures } from "./comparison.ts";

test("a figure is worse only beyond its margin", () => {
  const other = { putPauseSeconds: 2, putFailedPercent: 30 };
  expect(worseFigures({ putPauseSeconds: 4, putFailedPercent: 36 }, other, 20)).toEqual([]);
  expect(worseFigures({ putPauseSeconds: 5, putFailedPercent: 90 }, other, 20)).toEqual([
    "putFailedPercent",
    "putPauseSeconds",
  ]);
});

test("a missing figure is zero", () => {
  expect(worseFigures({ lostLeases: 1 }, {}, 20)).toEqual(["lostLeases"]);
  expect(worseFigures({}, { lostLeases: 1 }, 20)).toEqual([]);
});

test("two watches that lag for the whole fault are equal, however long it took to inject", () => {
  const own = { plainWatchLagSeconds: 55 };
  expect(worseFigures(own, { plainWatchLagSeconds: 22 }, 20)).toEqual([]);
  expect(worseFigures(own, { plainWatchLagSeconds: 4 }, 20)).toEqual(["plainWatchLagSeconds"]);
});

test("a store that took no writes gets no credit for watches that missed none", () => {
  const own = { putPauseSeconds: 8, plainWatchLagSeconds: 13 };
  expect(worseFigures(own, { putPauseSeconds: 20 }, 20)).toEqual([]);
});

test("a line says when the machine was too busy", () => {
  expect(tableLine("killed/all", "etcd", { cpuWaitPercent: 70 })).toContain("short of CPU");
  expect(tableLine("killed/all", "etcd", { cpuWaitPercent: 10 })).not.toContain("short of CPU");
});
