// Whether a tab that is loaded again keeps its login. The browser tests cover the rest of a session.
import { expect, test } from "bun:test";

const LOGIN = { id: "1", user: "ann", token: "secret" };

function deny() {
  throw new DOMException("denied", "SecurityError");
}

test.each([
  ["its user is still logged in", true, () => "1"],
  ["the shared storage is disabled", true, deny],
  ["its user has logged out in another tab", false, () => null],
  ["its user has logged out and in again", false, () => "2"],
])("if %s, a tab keeps its login and its drafts: %p", async (name, isKept, sharedId) => {
  const stored = Object.create({
    getItem: (key) => stored[key],
    removeItem: (key) => delete stored[key],
  });
  const globals = {
    location: { search: "", pathname: "/console" },
    localStorage: { getItem: sharedId },
    sessionStorage: stored,
  };
  Object.assign(globalThis, globals);
  try {
    const { ROOT } = await import("./address.ts");
    stored[`cairn ${ROOT} login`] = JSON.stringify(LOGIN);
    stored[`cairn ${ROOT} draft`] = "{}";
    // The query makes the module load again.
    const { session } = await import(`./session.ts?${name}`);
    expect([session().login, Object.keys(stored).length]).toEqual(isKept ? [LOGIN, 2] : [null, 0]);
  } finally {
    for (const key in globals) delete globalThis[key];
  }
});

test.each([
  ["ann", true],
  ["bob", false],
])("if the member reports %s, a tab keeps the drafts of ann: %p", async (user, isKept) => {
  const stored = Object.create({
    getItem: (key) => stored[key],
    setItem: (key, value) => (stored[key] = value),
    removeItem: (key) => delete stored[key],
  });
  const globals = {
    location: { search: "", pathname: "/console", replace() {} },
    document: { body: { replaceChildren() {} } },
    sessionStorage: stored,
  };
  Object.assign(globalThis, globals);
  try {
    const { ROOT } = await import("./address.ts");
    stored[`cairn ${ROOT} owner`] = JSON.stringify({ user: "ann" });
    stored[`cairn ${ROOT} draft`] = "{}";
    const { confirmUser, session } = await import(`./session.ts?${user}`);
    confirmUser(user);
    expect([session().state, Object.keys(stored).length]).toEqual(
      isKept ? ["open", 2] : ["closed", 0],
    );
  } finally {
    for (const key in globals) delete globalThis[key];
  }
});
