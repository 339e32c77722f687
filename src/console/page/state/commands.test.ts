// The commands that the console offers for pasting into a shell.
import { expect, spyOn, test } from "bun:test";
import { nameOfText } from "./key-name.ts";

// The page reads its address while its modules load.
globalThis.location = { search: "", pathname: "/console" };
const modules = Promise.all([
  import("./commands.ts"),
  import("./session.ts"),
  import("./status.ts"),
]);
const [{ deleteCommand, pastCommand, runnable, undeleteCommand }, sessions, statuses] =
  await modules.finally(() => {
    delete globalThis.location;
  });

test.each([
  ["a/b", "a/b"],
  ["", "''"],
  ["a b;$c", "'a b;$c'"],
  ["it's", String.raw`'it'\''s'`],
  ["a\n'\\%", String.raw`$'a\x0A\x27\x5C\x25'`],
])("the key %j is one word", (text, word) => {
  const name = nameOfText(text);
  expect(pastCommand("", name, 7)).toBe(`cairn ctl get --at 7 ${word}`);
  expect(pastCommand("file:///a b", name)).toBe(
    `cairn ctl history --archive 'file:///a b' ${word}`,
  );
  expect(undeleteCommand(name, 7)).toBe(`cairn ctl undelete --prefix ${word} --at 7`);
});

test("a key with a leading dash is not taken for a flag", () => {
  expect(deleteCommand("--yes")).toBe("cairn ctl del --prefix -- $'--yes'");
  expect(pastCommand("", "--yes", 7)).toBe("cairn ctl get --at 7 -- $'--yes'");
  expect(undeleteCommand("--yes", 7)).toBe("cairn ctl undelete --at 7 --prefix -- $'--yes'");
});

const endpoint = "http://[fd00::1]:2379";

test.each([
  ["cairn ctl get a", { endpoint }, `ETCDCTL_ENDPOINTS='${endpoint}' `],
  [
    "cairn ctl get a",
    { endpoint, isRoot: true },
    `ETCDCTL_ENDPOINTS='${endpoint}' ETCDCTL_USER='a b' `,
  ],
  // These tests load the page below a path.
  ["cairn ctl get a", undefined, "ETCDCTL_ENDPOINTS=URLS "],
  ["cairn ctl get a", { endpoint: "http://localhost:2379" }, "ETCDCTL_ENDPOINTS=URLS "],
  ["cairn ctl get a", { endpoint: "https://[::1]:2379" }, "ETCDCTL_ENDPOINTS=URLS "],
  ["cairn ctl get a--endpoints", { endpoint }, `ETCDCTL_ENDPOINTS='${endpoint}' `],
  [
    String.raw`cairn ctl get 'a'\'' --endpoints b'`,
    { endpoint },
    `ETCDCTL_ENDPOINTS='${endpoint}' `,
  ],
  ["cairn ctl get a --endpoints=other", { endpoint }, ""],
  ["cairn archive list a", { endpoint }, ""],
])("%s with the status %j begins with %j", (command, status, variables) => {
  using _status = spyOn(statuses, "connection").mockReturnValue({ status });
  using _session = spyOn(sessions, "session").mockReturnValue({ login: { user: "a b" } });
  expect(runnable(command)).toBe((variables && `ETCDCTL_DISCOVERY_SRV= ${variables}`) + command);
});
