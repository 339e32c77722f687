import { expect, test } from "bun:test";
import { GuardedStream } from "./guarded-stream.ts";

/** Returns a stream, and a log of what its client, its service and the gate see. */
function open(standing?, hasRoom = true) {
  const log = [];
  const record =
    (name) =>
    (...values) => {
      log.push([name, ...values].join(" "));
      return hasRoom;
    };
  const call = {
    aborted: false,
    onAbort: (abort) => Object.assign(call, { abort }),
    onDrain: (drain) => Object.assign(call, { drain }),
  };
  for (const name of ["send", "sendEncoded", "sendPart", "end", "fail"]) call[name] = record(name);
  return { stream: new GuardedStream(call, record("over"), standing), call, log, record };
}

test.each([
  ["send", ["a"]],
  ["sendEncoded", ["a"]],
  ["sendPart", ["a", 1, 2]],
])("%s delivers nothing after the user has lost access, even if it is regained", (name, values) => {
  for (const hasRoom of [true, false]) {
    expect(open(undefined, hasRoom).stream[name](...values)).toBe(hasRoom);
    const verdicts = [null, "denied", null];
    const { stream, log } = open(() => verdicts.shift(), hasRoom);
    expect([1, 2, 3].map(() => stream[name](...values))).toEqual([hasRoom, false, false]);
    expect(log).toEqual([[name, ...values].join(" "), "over", "fail denied"]);
  }
});

test.each([
  ["drain end refuse", "drained, over, end"],
  ["fail refuse", "over, fail own request"],
  ["listen refuse refuse drain end fail", "over, fail denied, aborted"],
  ["refuse listen", "over, fail denied, aborted"],
  ["listen leave refuse", "over, aborted"],
  ["leave listen", "over, aborted"],
])("the steps '%s' result in '%s'", (names, expected) => {
  const { stream, call, log, record } = open();
  stream.onDrain(record("drained"));
  const steps = {
    drain: () => call.drain(),
    end: () => stream.end(),
    fail: () => stream.fail("own", "request"),
    refuse: () => stream.refuse("denied"),
    listen: () => stream.onAbort(record("aborted")),
    leave: () => Object.assign(call, { aborted: true }).abort(),
  };
  for (const name of names.split(" ")) steps[name]();
  expect(log.join(", ")).toBe(expected);
});

test("the service sees the properties of the underlying call", () => {
  const { stream, call } = open();
  const properties = { context: {}, queuedBytes: 7, measurePart: () => 0, sendPart: undefined };
  Object.assign(call, properties);
  for (const [name, value] of Object.entries(properties)) expect(stream[name]).toBe(value);
});
