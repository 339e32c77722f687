import { afterEach, beforeEach, expect, jest, mock, test } from "bun:test";
import { EventEmitter } from "node:events";
import { CAIRN_VERSION } from "../../base/version.ts";
import { AttachedPrograms } from "./attached-programs.ts";

beforeEach(() => jest.useFakeTimers());
afterEach(() => jest.useRealTimers());

function readyMember() {
  const [stop, makeWay] = [mock(), mock()];
  const programs = new AttachedPrograms({
    isServing: () => stop.mock.calls.length === 0,
    onAttended() {},
    onUnattended() {},
    stop,
    makeWay,
  });
  programs.admit("unix:///run");
  const attach = async (version = CAIRN_VERSION) => {
    const methods = { setEncoding: () => socket, write: mock(), end: mock(), writableLength: 0 };
    const socket = Object.assign(new EventEmitter(), methods);
    programs.accept(socket);
    socket.emit("data", `${version}\n`);
    await Promise.resolve();
    return socket;
  };
  return { stop, makeWay, attach, programs };
}

test("a member stops if the program that started it never attaches", () => {
  const { stop } = readyMember();
  jest.runAllTimers();
  expect(stop).toHaveBeenCalledTimes(1);
});

test("a member makes way for another version once its own programs have gone", async () => {
  const { stop, attach } = readyMember();
  const own = await attach();
  jest.runAllTimers();
  own.emit("close");
  expect(stop).not.toHaveBeenCalled();
  await attach("99.0.0");
  expect(stop).toHaveBeenCalledTimes(1);
  expect((await attach()).write).not.toHaveBeenCalled();
});

test("a new member tells its version to a program that was upgraded while it ran", async () => {
  const { attach } = readyMember();
  expect((await attach("0.0.1")).write).toHaveBeenCalledWith(`${CAIRN_VERSION}\nunix:///run\n`);
});

test("another version waits while only tools are attached, until a program attaches", async () => {
  const { stop, attach } = readyMember();
  expect((await attach("tool")).write).toHaveBeenCalledWith(`${CAIRN_VERSION}\nunix:///run\n`);
  const other = await attach("0.7.0");
  jest.runAllTimers();
  for (const call of [other.end, other.write, stop]) expect(call).not.toHaveBeenCalled();
  await attach();
  expect(other.end).toHaveBeenCalled();
});

test("the newest program is asked first, and a command delays its member", async () => {
  const { makeWay, attach, programs } = readyMember();
  const [older, newer, tool] = [await attach(), await attach(), await attach("tool")];
  programs.askForSuccessor();
  expect(newer.write).toHaveBeenLastCalledWith("orphaned\n");
  newer.emit("data", "replace\n");
  (await attach("tool")).emit("close");
  expect(makeWay).not.toHaveBeenCalled();
  tool.emit("close");
  expect(older.write).toHaveBeenLastCalledWith("exiting 3000\n");
  expect(newer.write).toHaveBeenLastCalledWith("exiting 0\n");
  expect(makeWay).toHaveBeenCalledTimes(1);
});

test("each program is asked in turn, until one of them offers a member", async () => {
  const { attach, programs } = readyMember();
  const [older, newer, tool] = [await attach(), await attach(), await attach("tool")];
  const asked = (socket) => socket.write.mock.calls.filter(([line]) => line === "orphaned\n");
  for (let count = 0; count < 3; count++) programs.askForSuccessor();
  older.emit("data", "replace\n");
  programs.askForSuccessor();
  expect([older, newer, tool].map((each) => asked(each).length)).toEqual([1, 2, 0]);
});

test.each([
  [0, 1],
  [1, 1],
  [2, 0],
])(
  "a command delays the next member for ten minutes, if %d of 2 successors leave",
  async (left, count) => {
    const { makeWay, attach } = readyMember();
    const successors = [await attach(), await attach()];
    await attach("tool");
    for (const socket of successors) socket.emit("data", "replace\n");
    for (const socket of successors.slice(0, left)) socket.emit("close");
    jest.advanceTimersByTime(599_999);
    expect(makeWay).not.toHaveBeenCalled();
    jest.advanceTimersByTime(1);
    expect(makeWay).toHaveBeenCalledTimes(count);
  },
);

test("no program waits for another one if the member makes way without a successor", async () => {
  const { attach, programs } = readyMember();
  const socket = await attach();
  programs.makeWay();
  expect(socket.write).toHaveBeenLastCalledWith("exiting 0\n");
});
