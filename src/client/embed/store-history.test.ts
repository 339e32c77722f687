import { expect, spyOn, test } from "bun:test";
import { setImmediate } from "node:timers/promises";
import { StoreHistory } from "./store-history.ts";

/** Returns a store with an unlimited history, which another program has open. */
function storeBesideProgram() {
  const values = { "auto-compaction-mode": "periodic", "auto-compaction-retention": "0" };
  const history = new StoreHistory("store");
  const others = { wantedMs: Number.POSITIVE_INFINITY, exclude: (work) => work() };
  history.follow(others);
  const open = async (value) => {
    const etcd = {
      status: async () => ({ header: { revision: 2 } }),
      settingList: async () => ({
        settings: Object.entries(values).map(([name, value]) => ({ name, value })),
      }),
      settingSet: async ({ name, value }) => Object.assign(values, { [name]: value }),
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
  return { open, retentionWith, values };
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
