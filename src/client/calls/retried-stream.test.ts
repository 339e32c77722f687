// Every kind of call passes over a learner, and logs in again.
import { afterEach, expect, test } from "bun:test";
import { until } from "../../../test/support/until.ts";
import { errAuthFailed, errInvalidAuthToken, errNotSupportedForLearner } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { BunClock } from "../../io/bun/index.ts";
import { Client } from "../index.ts";
import { FakeMember } from "../testing/fake-member.ts";

const key = utf8("k");
const closers = [];
afterEach(() => {
  for (const close of closers.splice(0)) close();
});

/** Skips the delays between attempts, but not timeouts. */
class EagerClock extends BunClock {
  override setTimer(delayMs, fire) {
    return super.setTimer(delayMs <= 500 ? 0 : delayMs, fire);
  }
}

async function connect(handlers, options = {}) {
  const members = await Promise.all(handlers.map((handler) => FakeMember.start(handler)));
  const endpoints = members.map(({ endpoint }) => endpoint);
  const client = new Client({
    clock: new EagerClock(),
    endpoints,
    dialTimeoutMs: 60_000,
    ...options,
  });
  closers.push(() => client.close(), ...members.map((member) => () => member.stop()));
  await client.logIn();
  return client;
}

const reject = (call, { code, message }) => call.finish(code, message);
const learner = (_name, _request, call) => reject(call, errNotSupportedForLearner);

function voter(name, { create_request }, call) {
  if (name !== "Watch") return call.answer({ header: { revision: 7 } });
  if (create_request)
    call.send({ header: { revision: 7 }, watch_id: create_request.watch_id, created: true });
}

/** A member whose tokens are valid until `state.token` is cleared. */
function withTokens(state) {
  return (name, request, call) => {
    if (name === "Authenticate") {
      if (state.failure) return reject(call, state.failure);
      state.token = `token${++state.logIns}`;
      return call.answer({ token: state.rejectsAll ? "other" : state.token });
    }
    if (call.headers.token === state.token) return voter(name, request, call);
    if (name !== "Watch") return reject(call, errInvalidAuthToken);
    const cancel_reason = `rpc error: code = Unauthenticated desc = ${errInvalidAuthToken.message}`;
    if (request.create_request)
      call.send({ watch_id: -1, created: true, canceled: true, cancel_reason });
  };
}

async function first(responses) {
  for await (const response of responses) return response.cancel_reason || response.header.revision;
}

const CALLS = [
  ["a put", async (client) => (await client.kv.put({ key })).header.revision],
  ["a snapshot", (client) => first(client.maintenance.snapshot({}))],
  ["a renewal", (client) => first(client.lease.leaseKeepAlive([{ ID: 1n }]))],
  ["a watch", (client) => first(client.watch.iterate({ key }))],
];

test.each(CALLS)("%s passes over learners", async (_name, call) => {
  const client = await connect([learner, learner, voter]);
  for (let i = 0; i < 4; i++) expect(await call(client)).toBe(7);
});

test.each(CALLS)("%s fails at once if the only endpoint is a learner", async (_name, call) => {
  await expect(call(await connect([learner]))).rejects.toThrow(errNotSupportedForLearner.message);
});

test.each(CALLS)("%s logs in again, and reports a wrong password", async (_name, call) => {
  const state = { logIns: 0 };
  const client = await connect([withTokens(state)], { user: "u", password: "p" });
  state.token = "";
  expect([await call(client), state.logIns]).toEqual([7, 2]);
  Object.assign(state, { token: "", failure: errAuthFailed });
  await expect(call(client)).rejects.toThrow(errAuthFailed.message);
});

test("a stream gives up if every new token is rejected, and never replaces its caller's own", async () => {
  const state = { logIns: 0, rejectsAll: true };
  const client = await connect([withTokens(state)], { user: "u", password: "p" });
  expect(await first(client.watchWith("given").iterate({ key }))).toContain("invalid auth token");
  expect(state.logIns).toBe(1);
  expect(await first(client.watch.iterate({ key }))).toContain("invalid auth token");
  expect(state.logIns).toBe(11);
});

test("a stream that has had a response does not send its requests again", async () => {
  let renewals = 0;
  const member = (name, _request, call) => {
    if (name === "Authenticate") return call.answer({ token: "t" });
    renewals++;
    call.send({ ID: 1n });
    reject(call, errInvalidAuthToken);
  };
  const client = await connect([member], { user: "u", password: "p" });
  const responses = Array.fromAsync(client.lease.leaseKeepAlive([{ ID: 1n }]));
  await expect(responses).rejects.toThrow(errInvalidAuthToken.message);
  expect(renewals).toBe(1);
});

test("a second watch gets a new stream if the token of the first has expired", async () => {
  const state = { logIns: 0 };
  const client = await connect([withTokens(state)], { user: "u", password: "p" });
  const seen = [];
  client.watch.watch({ key }, { onResponse: ({ canceled }) => seen.push(canceled), onEnd() {} });
  await until(() => seen.length > 0);
  state.token = "";
  expect([await first(client.watch.iterate({ key })), seen]).toEqual([7, [false]]);
});

test("a login continues on another member if the first one fails", async () => {
  let logIns = 0;
  const member = (_name, _request, call) =>
    logIns++ === 0 ? call.cut() : call.answer({ token: "t" });
  expect((await connect([member, member], { user: "u", password: "p" })).token).toBe("t");
});
