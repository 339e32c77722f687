import { expect, spyOn, test } from "bun:test";
import {
  errAuthFailed,
  errAuthOldRevision,
  errCompacted,
  errInvalidAuthToken,
  errMemoryFull,
  errMemoryLimit,
  errPermissionDenied,
  errTooManyReads,
  errUnreadResponses,
  errUserNotFound,
  failedResponseError,
  RelayedError,
} from "../../api/index.ts";
import { EMPTY_BYTES, utf8, utf8Text } from "../../base/bytes.ts";
import { warningPrinter } from "../../client/embed/member-log.ts";
import { NOT_LOGGED_IN } from "../../client/index.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { RejectionLog } from "./rejection-log.ts";

const [PUT, TXN] = ["/etcdserverpb.KV/Put", "/etcdserverpb.KV/Txn"];
const LOGIN = "/etcdserverpb.Auth/Authenticate";
const from = (peerAddress = "10.0.0.1:7", token = "secret") => ({ peerAddress, token });
const put = (key) => ({ key: utf8(key), value: utf8("secret"), lease: 0n });

function open(userName = "ann") {
  const [clock, logger, memory] = [new SimClock(), new RecordingLogger(), { refusedCount: 0 }];
  const access = {
    userName: () => userName,
    refuse: () => errPermissionDenied,
    refuseUser: (_user, [{ key }]) => (utf8Text(key) === "own" ? null : errPermissionDenied),
  };
  const auth = { user: (name) => (["ann", "b\x1b"].includes(name) ? {} : undefined) };
  const log = new RejectionLog({ access, auth, memory, clock, logger });
  return { log, clock, logger, memory, fields: () => logger.lines.map(({ fields }) => fields) };
}

test("a denied transaction is logged with its first forbidden key, and without secrets", () => {
  const { log, logger } = open();
  const remove = { key: utf8("a"), range_end: utf8("b") };
  const success = [{ request_put: put("own") }, { request_delete_range: remove }];
  log.note(TXN, from(), errPermissionDenied, { compare: [], success, failure: [] });
  expect(logger.lines).toEqual([
    {
      level: "warn",
      message: "failed to apply request",
      fields: {
        method: TXN,
        user: "ann",
        remote: "10.0.0.1:7",
        key: "a",
        range_end: "b",
        error: errPermissionDenied.message,
      },
    },
  ]);
});

test("a client's text is cut and escaped", () => {
  const { log, fields } = open();
  log.note(LOGIN, from(), errAuthFailed, { name: `\x1b\u202e\n${"n".repeat(9000)}` });
  log.note(PUT, from(), errPermissionDenied, { ...put(""), key: new Uint8Array(9000).fill(255) });
  expect(fields()[0].user).toMatch(/^\\x1b\\u202e\\nn{251}…$/);
  expect(fields()[1].key).toBe(`${"\\xff".repeat(256)}…`);
});

test("routine failures are not logged", () => {
  const { log, logger } = open();
  log.note(PUT, from("a:1", NOT_LOGGED_IN), errInvalidAuthToken);
  log.note(PUT, from("a:1", null), errAuthOldRevision);
  log.note("/etcdserverpb.KV/Range", from(), errCompacted, { key: EMPTY_BYTES });
  log.note("/etcdserverpb.Auth/UserGet", from(), errUserNotFound, { name: "bob" });
  expect(logger.lines).toEqual([]);
});

test("a flood is sampled, and hides neither other callers nor other causes", () => {
  const { log, clock, fields } = open();
  for (let port = 0; port < 1000; port++) log.note(PUT, from(`flood:${port}`), errTooManyReads);
  log.note(PUT, from("other:1"), errTooManyReads);
  expect(fields().slice(10)).toMatchObject([
    {
      remote: "other:1",
      omitted: 990,
      limit: errTooManyReads.limit.cause,
      remedy: errTooManyReads.limit.remedy,
    },
  ]);
  for (let host = 0; host < 1000; host++) log.note(PUT, from(`${host}:1`), errTooManyReads);
  log.note(PUT, from("flood:1"), errInvalidAuthToken);
  expect(fields()).toHaveLength(101);
  clock.advance(60_000);
  log.note(PUT, from("flood:1"), errTooManyReads);
  expect(fields()[101]).toMatchObject({ omitted: 911 });
});

test("every call that fails at the memory limit is counted, also behind another error", () => {
  const { log, memory } = open();
  const applied = failedResponseError({ header: { revision: 5 } }, errMemoryLimit);
  for (const error of [errMemoryFull, new RelayedError(errMemoryLimit), applied]) {
    for (let count = 0; count < 20; count++) log.note(PUT, from(), error);
  }
  // The budgets of the listeners count their own rejections.
  log.note(PUT, "10.0.0.1:7", errUnreadResponses);
  expect(memory.refusedCount).toBe(60);
});

test("a program that uses `open` prints none of these lines", () => {
  const { log, logger } = open();
  for (const error of [errAuthFailed, errInvalidAuthToken, errPermissionDenied, errMemoryFull])
    log.note(PUT, from(), error);
  log.note("/etcdserverpb.KV/Range", from(), errPermissionDenied);
  const messages = logger.lines.map(({ message }) => message);
  expect(new Set(messages).size).toBe(5);
  using warn = spyOn(console, "warn").mockImplementation(() => {});
  const print = warningPrinter();
  for (const msg of [...messages, "other"]) print(JSON.stringify({ level: "warn", msg }));
  expect(warn.mock.calls).toEqual([["cairn-kv: other"]]);
});

const RANGE = "/etcdserverpb.KV/Range";

test.each([
  ["health", "", 0],
  ["\0", "", 0],
  ["health", "healti", 1],
  ["\0", "\0", 1],
])("a denied read from %j to %j has %d lines", (key, end, count) => {
  const { log, logger } = open();
  log.note(RANGE, from(), errPermissionDenied, { key: utf8(key), range_end: utf8(end) });
  expect([logger.lines.length, log.recent().length]).toEqual([count, count]);
});

test("a denial names its leases, and no permitted key", () => {
  const { log, fields } = open();
  const leased = (lease) => ({ ...put("own"), lease });
  const txn = (...success) => ({ compare: [], success, failure: [] });
  log.note(PUT, from(), errPermissionDenied, leased(0xabn));
  log.note("/etcdserverpb.Lease/LeaseRevoke", from(), errPermissionDenied, { ID: 0xabn });
  const inner = txn({ request_put: leased(0xabn) }, { request_put: put("own") });
  log.note(TXN, from(), errPermissionDenied, txn({ request_txn: inner }));
  log.note("/etcdserverpb.Cluster/MemberRemove", from(), errPermissionDenied, { ID: 0xabn });
  const named = [undefined, "00000000000000ab"];
  expect(fields().map(({ key, lease }) => [key, lease])).toEqual([
    named,
    named,
    named,
    [undefined, undefined],
  ]);
});

test("the latest rejection of each kind is remembered without its key, also during a flood", () => {
  const { log, clock } = open();
  for (let port = 0; port <= 20; port++)
    log.note(PUT, from(`a:${port}`), errPermissionDenied, put("hidden"));
  clock.advance(5000);
  log.note(LOGIN, from(), errAuthFailed, { name: "b\x1b", password: "hidden" });
  expect(log.recent()).toMatchObject([
    { message: "failed to apply request", remote: "a:20", user: "ann", ageSeconds: 5 },
    { error: errAuthFailed.message, user: "b\\x1b", ageSeconds: 0 },
  ]);
  expect(JSON.stringify(log.recent())).not.toContain("hidden");
});

test("expired tokens and the requests of doctor are not remembered", () => {
  const { log } = open();
  const doctor = { ...from("doctor:1"), isCairnClient: true };
  log.note(PUT, from(), errInvalidAuthToken);
  log.note(LOGIN, doctor, errAuthFailed, { name: "admin", password: "" });
  for (const method of [
    "/etcdserverpb.Auth/UserList",
    "/etcdserverpb.Auth/AuthStatus",
    "GET /cluster",
  ])
    log.note(method, doctor, errPermissionDenied);
  expect(log.recent()).toEqual([]);
});

test("a name that is no user's is logged, but not remembered", () => {
  const { log, fields } = open("run this");
  log.note(LOGIN, from(), errAuthFailed, { name: "run this" });
  log.note(PUT, from(), errPermissionDenied, put("a"));
  log.note(LOGIN, from(), errTooManyReads, { name: "run this" });
  expect(fields().map(({ user }) => user)).toEqual(Array(3).fill("run this"));
  expect(log.recent().map(({ user }) => user)).toEqual(["", "", ""]);
});

test.each([
  ["over HTTP without credentials", "", { token: null }, errPermissionDenied, 0],
  ["over HTTP with the certificate of no user", "browser", { token: null }, errPermissionDenied, 0],
  ["over HTTP with a user's password", "ann", { token: null }, errPermissionDenied, 1],
  ["over HTTP with a wrong password", "", { token: null }, errAuthFailed, 1],
  ["over HTTP at a limit", "", { token: null }, errTooManyReads, 1],
  ["over gRPC without credentials", "", { token: null, isGrpc: true }, errPermissionDenied, 1],
])(
  "of a request %s, doctor learns only if it is no challenge",
  (_, user, context, error, count) => {
    const { log } = open(user);
    log.note(PUT, { ...from(), ...context }, error, put("a"));
    expect(log.recent()).toHaveLength(count);
  },
);
