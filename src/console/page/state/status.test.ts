// How the session follows the caller that the member reports. The browser tests cover what the page then shows.
import { expect, spyOn, test } from "bun:test";

// The page reads its address while its modules load.
globalThis.location = { search: "", pathname: "/console" };
const modules = Promise.all([import("./status.ts"), import("./session.ts")]);
const [{ pollStatus }, sessions] = await modules.finally(() => {
  delete globalThis.location;
});

test.each([
  ["a user", { user: "ann" }, [["confirmUser", "ann"]]],
  ["disabled authentication", { isRoot: true }, [["dropLogin"]]],
  ["an unknown caller", {}, [["endSession", false]]],
  ["an unknown caller while it is starting", { isCatchingUp: true }, []],
])("the session follows a member that reports %s", async (_, fields, expected) => {
  const status = { user: null, isRoot: false, hasLeader: true, ...fields };
  const calls = [];
  using spies = new DisposableStack();
  for (const name of ["confirmUser", "dropLogin", "endSession"]) {
    spies.use(spyOn(sessions, name).mockImplementation((...given) => calls.push([name, ...given])));
  }
  spies.use(spyOn(sessions, "onSessionChange").mockReturnValue());
  spies.use(spyOn(globalThis, "fetch").mockResolvedValue(Response.json(status)));
  // A poll ends by scheduling the next one.
  const polled = Promise.withResolvers();
  const globals = { document: { addEventListener() {} }, window: { setTimeout: polled.resolve } };
  Object.assign(globalThis, globals);
  spies.defer(() => {
    for (const key in globals) delete globalThis[key];
  });
  pollStatus();
  await polled.promise;
  expect(calls).toEqual(expected);
});
