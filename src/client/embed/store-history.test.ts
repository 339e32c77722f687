import { expect, spyOn, test } from "bun:test";
import { setImmediate } from "node:timers/promises";
import { StoreHistory } from "./store-history.ts";

/** Returns a store with an unlimited history, which another program has open. */
function storeBesideProgram() {
  const values = { "auto-compaction-mode": "periodic", "auto-compaction-retention": "0" };
  const history = new StoreHistory("store");
  const failure = { message: "", count: 0 };
  const exclude = (work) => {
    // A member precedes each lock with the wishes of the other programs.
    if (failure.count < 100) others.onChange();
    return work();
  };
  const others = { wantedMs: Number.POSITIVE_INFINITY, exclude };
  history.follow(others);
  const open = async (value) => {
    const etcd = {
      status: async () => ({ header: { revision: 2 } }),
      settingList: async () => ({
        settings: Object.entries(values).map(([name, value]) => ({ name, value })),
      }),
      async settingSet({ name, value }) {
        if (failure.message === "") return Object.assign(values, { [name]: value });
        failure.count++;
        throw new Error(failure.message);
      },
    };
    const kv = { etcd };
    history.countClient(value, 1);
    await history.apply(kv, value, others);
    return () => {
      history.forget(kv);
      history.countClient(value, -1);
    };
  };
  /** Returns the retention after the other programs have changed. */
  const retentionWith = async (wantedMs) => {
    Object.assign(others, { wantedMs }).onChange();
    await setImmediate();
    return values["auto-compaction-retention"];
  };
  return { open, retentionWith, values, failure, others };
}

test("a refused history applies once, when the program that wants more has left", async () => {
  using _warn = spyOn(console, "warn").mockReturnValue();
  const { open, retentionWith, values } = storeBesideProgram();
  await open("1h");
  (await open("1h"))();
  expect(await retentionWith(7_200_000)).toBe("0");
  expect(await retentionWith(0)).toBe("1h");
  values["auto-compaction-retention"] = "5h";
  expect(await retentionWith(0)).toBe("5h");
});

test("it does not apply after its client was closed, or while a client wants more", async () => {
  using _warn = spyOn(console, "warn").mockReturnValue();
  const { open, retentionWith } = storeBesideProgram();
  (await open("3h"))();
  await open("2h");
  await open("1h");
  expect(await retentionWith(0)).toBe("2h");
});

test.each([
  ["is given up with a warning", false, "0"],
  ["is left to the next member if this one has exited", true, "1h"],
])("a refused history whose change fails %s", async (_, hasMemberExited, retention) => {
  using warn = spyOn(console, "warn").mockReturnValue();
  const { open, retentionWith, failure, others } = storeBesideProgram();
  await open("1h");
  failure.message = `no space (${retention})`;
  if (hasMemberExited) Object.assign(others, { hasMemberExited, exclude: (work) => work() });
  await retentionWith(0);
  expect(failure.count).toBeWithin(1, 4);
  expect(warn.mock.calls.join().includes(failure.message)).toBe(!hasMemberExited);
  failure.message = "";
  expect(await retentionWith(0)).toBe(retention);
});
