import { afterAll, expect, spyOn, test } from "bun:test";
import { once } from "node:events";
import { createServer } from "node:tls";
import { makeAuthority } from "../../../test/support/certificates.ts";
import { until } from "../../../test/support/until.ts";
import { connect } from "./index.ts";
import { describeUnreadableTls } from "./unreadable-tls.ts";

const authority = await makeAuthority();
const [own, other] = [await authority.issue("app"), await authority.issue("server")];
const tls = { ca: authority.cert, cert: own.cert, key: own.key };
const server = createServer({ cert: other.cert, key: other.key }, (socket) => socket.destroy());
await once(server.listen(0, "127.0.0.1"), "listening");
const url = `https://127.0.0.1:${server.address().port}`;
afterAll(() => server.close());

const MISTAKES = {
  "has escaped line breaks": (text) => text.replaceAll("\n", "\\n"),
  "is on one line": (text) => text.replaceAll("\n", " "),
  "is quoted": (text) => `"${text}"`,
  "lacks a line": (text) => text.split("\n").toSpliced(1, 1).join("\n"),
  "is in base64": btoa,
};

for (const option of ["ca", "cert", "key"]) {
  test.each(Object.keys(MISTAKES))(`calls fail if tls.${option} %s`, async (mistake) => {
    const calls = [
      (kv) => kv.put("a", "1"),
      (kv) => kv.lock("a"),
      (kv) => Array.fromAsync(kv.watch("a")),
    ];
    for (const call of calls) {
      await using kv = connect(url, { tls: { ...tls, [option]: MISTAKES[mistake](tls[option]) } });
      for (const _ of ["first", "second"]) {
        const error = await call(kv).catch((error) => error);
        expect(error.message).toContain(`the option tls.${option} is not`);
        expect([error.code, error.mayHaveHappened]).toEqual(["INVALID", false]);
      }
    }
  });
}

test("calls fail if the key belongs to another certificate", async () => {
  await using kv = connect(url, { tls: { ...tls, key: other.key } });
  expect((await kv.get("a").catch((error) => error)).message).toContain("does not match");
});

test.each([
  ["key", ""],
  ["cert", undefined],
])("connect warns if only tls.%s is missing", async (option, value) => {
  using warn = spyOn(console, "warn").mockImplementation(() => {});
  await connect(url, { tls }).close();
  expect(warn).not.toHaveBeenCalled();
  await connect(url, { tls: { ...tls, [option]: value } }).close();
  expect(warn.mock.calls.join()).toContain(`tls.${option} is empty`);
});

test("settings that work are not blamed for an outage", () => {
  const combined = `# app\n${own.key}\n${own.cert}\n`.replaceAll("\n", "\r\n");
  const usable = [
    tls,
    { ca: `\uFEFF${tls.ca}`, cert: combined, key: combined },
    { ca: "", cert: "", key: "" },
    { ca: "unused", skipVerify: true, key: "unused" },
  ];
  expect(usable.map(describeUnreadableTls)).toEqual(usable.map(() => null));
});

test.each(["ca", "cert", "key"])("on Deno, white space in tls.%s is not blamed", async (option) => {
  const spaced = { ...tls, [option]: tls[option].replaceAll("\n", " \n\n  ") };
  globalThis.Deno = {};
  try {
    for (const given of [spaced, () => spaced]) {
      const failed = Promise.withResolvers();
      await using kv = connect(url, { tls: given, onConnection: failed.resolve });
      kv.get("a").catch(() => {});
      expect((await failed.promise).reason).not.toContain("the option tls");
    }
  } finally {
    delete globalThis.Deno;
  }
});

test("a call keeps waiting for an endpoint without TLS", async () => {
  // The listener suppresses a warning that is printed only once, and that a later test expects.
  const options = { tls: { ...tls, key: "unused" }, onConnection() {} };
  await using kv = connect([url, url.replace("https", "http")], options);
  expect((await kv.get("a", { timeout: "50ms" }).catch((error) => error)).code).toBe("TIMEOUT");
});

test.each([
  ["tls.key", () => ({ ...tls, key: "partly written" })],
  ["JSON", () => JSON.parse("{")],
])("a function is retried, with a warning about %s", async (cause, read) => {
  using warn = spyOn(console, "warn").mockImplementation(() => {});
  let callCount = 0;
  const kv = connect(url, { tls: () => (callCount++ === 0 ? tls : read()) });
  const lock = kv.lock("a").catch((error) => error);
  await until(() => warn.mock.calls.some(([text]) => text.includes(cause)));
  await kv.close();
  expect((await lock).code).toBe("CANCELED");
});
