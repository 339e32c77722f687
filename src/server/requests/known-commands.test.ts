import { expect, test } from "bun:test";
import type { EtcdError } from "../../api/index.ts";
import type { PeerAnswer } from "../../peer/index.ts";
import { NEWEST_COMMAND, NEWEST_OLD_COMMAND } from "../../state/machine/index.ts";
import { KnownCommands } from "./known-commands.ts";
import { PeerRequests } from "./peer-requests.ts";

/** Makes three members. `olderId` runs a version that does not know the question. */
function world(olderId: bigint | null) {
  const state = {
    olderId,
    silentId: null as bigint | null,
    questions: 0,
    connectedMs: 1,
    newestCommand: undefined as number | undefined,
    clientUrls: ["http://a:1"],
    neededCommand: 0,
    ids: [1n, 2n, 3n],
  };
  const peerRequests = new PeerRequests();
  const older = new PeerRequests();
  const member = (id: bigint) => ({
    id,
    peerUrls: [],
    name: "",
    clientUrls: state.clientUrls,
    isLearner: false,
    newestCommand: state.newestCommand,
  });
  const commands = new KnownCommands({
    transport: {
      activeSinceMs: () => state.connectedMs,
      request: (to, name, body, _timeoutMs, done: (answer: PeerAnswer | null) => void) => {
        state.questions++;
        if (to === state.silentId) done(null);
        else (to === state.olderId ? older : peerRequests).handle(1n, name, body, done);
      },
    },
    peerRequests,
    members: () => state.ids.map(member),
    neededCommand: () => state.neededCommand,
    memberId: 1n,
    timeoutMs: 1000,
  });
  const ask = (kind: number): EtcdError | null => {
    let result: EtcdError | null | undefined;
    commands.ask(kind, (problem) => {
      result = problem;
    });
    return result!;
  };
  return { state, commands, ask };
}

test("commands of old are known without asking", () => {
  const { state, commands } = world(3n);
  expect(commands.isKnownToAll(NEWEST_OLD_COMMAND)).toBe(true);
  expect(state.questions).toBe(0);
});

test("a new command waits until the last member is upgraded", () => {
  const { state, commands, ask } = world(3n);
  expect(commands.isKnownToAll(NEWEST_COMMAND)).toBe(false);
  expect(ask(NEWEST_COMMAND)!.message).toEndWith("start, upgrade or remove 3");
  state.olderId = null;
  expect(ask(NEWEST_COMMAND)).toBeNull();
  expect(commands.isKnownToAll(NEWEST_COMMAND)).toBe(true);
  expect(state.questions).toBe(3);
});

test("a connected member that does not respond is reported as a timeout, not as too old", () => {
  const { state, ask } = world(null);
  state.silentId = 2n;
  const { code, message } = ask(NEWEST_COMMAND)!;
  expect(code).toBe(14);
  expect(message).toEndWith("the request to 2 timed out");
  state.olderId = 3n;
  state.connectedMs = 2;
  expect(ask(NEWEST_COMMAND)!.message).toEndWith("start, upgrade or remove 3");
});

test("a member that connects anew is asked again, and one that is away is trusted", () => {
  const { state, commands, ask } = world(null);
  expect(ask(NEWEST_COMMAND)).toBeNull();
  state.connectedMs = Number.NaN;
  expect(commands.isKnownToAll(NEWEST_COMMAND)).toBe(true);
  state.connectedMs = 2;
  state.olderId = 2n;
  expect(commands.isKnownToAll(NEWEST_COMMAND)).toBe(false);
  expect(ask(NEWEST_COMMAND)!.message).toEndWith("start, upgrade or remove 2");
});

test("of a member that is away counts what it told the cluster when it last started", () => {
  const { state, commands, ask } = world(null);
  state.connectedMs = Number.NaN;
  expect(commands.isKnownToAll(NEWEST_COMMAND)).toBe(false);
  state.newestCommand = NEWEST_COMMAND;
  expect(commands.isKnownToAll(NEWEST_COMMAND)).toBe(true);
  // A member that reconnects is asked again, because it may run an older version now.
  state.connectedMs = 1;
  expect(commands.isKnownToAll(NEWEST_COMMAND)).toBe(false);
  expect(ask(NEWEST_COMMAND)).toBeNull();
  // The member has started an older version meanwhile, and was connected only to another member.
  state.connectedMs = Number.NaN;
  state.newestCommand = 0;
  expect(commands.isKnownToAll(NEWEST_COMMAND)).toBe(false);
});

test("nobody waits for a member that never started, nor for a command that is in use already", () => {
  const { state, commands } = world(null);
  state.connectedMs = Number.NaN;
  state.neededCommand = NEWEST_COMMAND;
  expect(commands.isKnownToAll(NEWEST_COMMAND)).toBe(true);
  state.neededCommand = 0;
  expect(commands.isKnownToAll(NEWEST_COMMAND)).toBe(false);
  state.clientUrls = [];
  expect(commands.isKnownToAll(NEWEST_COMMAND)).toBe(true);
});

test("a new member proposes no new command before it knows the other members", () => {
  const { state, commands, ask } = world(2n);
  state.ids = [];
  expect(commands.isKnownToAll(NEWEST_COMMAND)).toBe(false);
  expect(commands.isExpectedOfAll(NEWEST_COMMAND)).toBe(false);
  expect(ask(NEWEST_COMMAND)?.message).toContain("has not caught up yet");
});
