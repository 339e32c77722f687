import { expect, mock, spyOn, test } from "bun:test";
import { UNARCHIVED_STOP } from "../../base/embedding-messages.ts";
import { ErrorHandlers } from "./error-handlers.ts";
import { warningPrinter } from "./member-log.ts";

const settle = () => new Promise(setImmediate);

test("the handlers get the warnings about the archive, and the console gets the rest", async () => {
  using warn = spyOn(console, "warn").mockReturnValue();
  const [handlers, handler] = [new ErrorHandlers(), mock()];
  const print = warningPrinter(handlers.report);
  const log = (fields) => print(JSON.stringify({ level: "warn", ...fields }));
  const removals = [handlers.add(handler), handlers.add(handler), handlers.add(undefined)];
  log({ caller: "archive", msg: "failed", error: "denied", "what-to-do": "allow it" });
  removals.shift()();
  log({ msg: UNARCHIVED_STOP });
  log({ msg: "took over", archive: "s3://bucket" });
  log({ msg: "the disk is slow" });
  for (const remove of removals) remove();
  log({ caller: "archive", msg: "failed again" });
  await settle();
  expect(handler.mock.calls.map(([{ code, message }]) => `${code} ${message}`)).toEqual([
    "ARCHIVE failed: denied; allow it",
    `ARCHIVE ${UNARCHIVED_STOP}`,
    "ARCHIVE took over",
  ]);
  expect(warn.mock.calls.join()).toMatch(/^cairn-kv: the disk is slow,cairn-kv: failed again/);
});

test("the console gets both errors if a handler fails", async () => {
  using warn = spyOn(console, "warn").mockReturnValue();
  const handlers = new ErrorHandlers();
  handlers.add(() => Promise.reject("second"));
  handlers.report("first");
  await settle();
  expect(warn.mock.calls.join()).toMatch(/first.*second/s);
});
