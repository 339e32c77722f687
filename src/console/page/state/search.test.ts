import { expect, spyOn, test } from "bun:test";

// The page reads its address while its modules load.
globalThis.location = { search: "", pathname: "/console" };
const modules = Promise.all([import("./search.ts"), import("./address.ts")]);
const [{ goToSearch }, addresses] = await modules.finally(() => {
  delete globalThis.location;
});

test.each([
  [{ find: "name" }, "find=name"],
  [{ find: "password", in: "values" }, "in=values"],
])("the browser's history gets the text of a search only for names: %j", (fields, query) => {
  using goTo = spyOn(addresses, "goTo").mockReturnValue();
  goToSearch(fields, false);
  expect(goTo.mock.calls.map(([address]) => address.split("?")[1])).toEqual([query]);
});
