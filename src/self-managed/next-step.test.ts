import { expect, test } from "bun:test";
import { nextStep, type Observation } from "./next-step.ts";
import type { PeerState } from "./peer-state.ts";

const FOUNDERS = [1, 2, 3].map((at) => ({ id: BigInt(at), name: `m${at}`, peerUrls: [`u${at}`] }));
const empty = (at: number, founders = FOUNDERS): PeerState => ({
  kind: "empty",
  id: BigInt(at),
  name: `m${at}`,
  founders,
});
const running = (caller: string, hasLeader = true) => ({
  kind: "running",
  clusterId: 7n,
  members: [],
  caller,
  isVoter: true,
  hasLeader,
  activity: "",
});
const peers = (changes: object): Partial<Observation> => ({
  peers: new Map(Object.entries({ u2: empty(2), u3: empty(3), ...changes })),
});
const rejected = peers({
  u2: { kind: "unknown", error: "refused" },
  u3: { kind: "unknown", error: "another token" },
});
const learner = { ...running("unknown", false), isVoter: false };
const asleep = { archive: { kind: "own", isClean: true } };
const crashed = { archive: { kind: "own", isClean: false } };

test.each([
  ["all founders agree", {}, "found"],
  ["it has only just started", { hasListened: false, recorded: [] }, "to make contact"],
  [
    "it has only just started after a clean stop",
    { hasListened: false, archive: { kind: "own", isClean: true } },
    "wake",
  ],
  ["a founder is rejected", rejected, "u3 (another token)"],
  ["a joiner is rejected", { ...rejected, founders: FOUNDERS.slice(1) }, "u3 (another token)"],
  ["a former member is rejected", { ...rejected, isFormer: true }, "u3 (another token)"],
  [
    "only a follower responds",
    peers({ u2: running("unknown"), u3: { kind: "unknown", error: "refused" } }),
    "add this member; there is no response from u3 (refused)",
  ],
  ["the founders are not recorded yet", { recorded: [] }, "record"],
  ["a founder has a new ID", peers({ u3: { ...empty(3), id: 9n } }), "record"],
  [
    "a founder has recorded other founders",
    peers({ u3: empty(3, FOUNDERS.slice(1)) }),
    "m3 to agree",
  ],
  ["another member responds for a founder", peers({ u3: empty(4) }), "m3 to respond at u3"],
  [
    "a discovered peer is silent",
    peers({ u4: { kind: "unknown", error: "timeout" } }),
    "a response from u4",
  ],
  ["a discovered peer is empty", peers({ u4: empty(4, []) }), "found"],
  ["a discovered peer has data", peers({ u4: running("unknown", false) }), "to elect a leader"],
  ["a peer has set data aside", peers({ u3: { kind: "former", name: "m3" } }), "m3 has belonged"],
  ["this member has set data aside", { isFormer: true }, "m1 has belonged"],
  ["this member is not a founder", { founders: FOUNDERS.slice(1) }, "not a founder"],
  ["the cluster does not know it", peers({ u2: running("unknown") }), "the leader to add"],
  [
    "it has lost its disk during the switch",
    peers({
      u2: { ...running("unknown"), isSwitching: true, members: [{ ...FOUNDERS[0], id: 0xabn }] },
    }),
    "cairn ctl member remove ab",
  ],
  [
    "it was removed during the switch",
    peers({ u2: { ...running("unknown"), isSwitching: true } }),
    "all members to run with --self-managed",
  ],
  ["the cluster has added it", peers({ u2: running("added") }), "join"],
  ["its ID has had a log", peers({ u2: running("added"), u3: running("started") }), "renew-id"],
  ["its ID was removed", peers({ u2: running("added"), u3: running("removed") }), "renew-id"],
  ["the archive was not read", { archive: null }, "the archive"],
  ["the archive fails", { archive: { kind: "unusable", error: "503" } }, "the archive (503)"],
  ["the cluster sleeps", asleep, "wake"],
  ["it sleeps, and a learner remains", { ...asleep, ...peers({ u2: learner }) }, "wake"],
  [
    "it sleeps, and a peer has set data aside",
    { ...asleep, ...peers({ u2: { kind: "former", name: "m2" } }) },
    "wake",
  ],
  [
    "it sleeps, and this member has set data aside",
    { ...asleep, isFormer: true },
    "m1 has belonged",
  ],
  [
    "it sleeps, and a voter remains",
    { ...asleep, ...peers({ u2: running("unknown", false) }) },
    "to elect a leader",
  ],
  ["it sleeps, and a peer is silent", { ...asleep, ...rejected }, "a response from u2"],
  [
    "it sleeps, and another founder comes first",
    { ...asleep, self: FOUNDERS[1], ...peers({ u1: empty(1) }) },
    "m1 to restore",
  ],
  ["it must not bootstrap", { forbidsBootstrap: true }, "--forbid-bootstrap is set"],
  ["it must not bootstrap, but can wake", { ...asleep, forbidsBootstrap: true }, "wake"],
  ["the cluster has crashed", crashed, "start m1 with --wake-after-crash"],
  [
    "it has crashed, and a learner remains",
    { ...crashed, mayWakeAfterCrash: true, ...peers({ u2: learner }) },
    "to elect a leader",
  ],
  ["a wake after a crash is allowed", { ...crashed, mayWakeAfterCrash: true }, "wake"],
  [
    "another founder comes first",
    { ...crashed, mayWakeAfterCrash: true, self: FOUNDERS[1], ...peers({ u1: empty(1) }) },
    "m1 to restore",
  ],
])("a member without data, if %s", (_, changes, expected) => {
  const step = nextStep({
    self: FOUNDERS[0],
    founders: FOUNDERS,
    recorded: FOUNDERS,
    isFormer: false,
    hasListened: true,
    archive: { kind: "empty" },
    mayWakeAfterCrash: false,
    ...peers({}),
    ...changes,
  });
  if (expected.includes(" "))
    expect(step).toEqual({ kind: "wait", reason: expect.stringContaining(expected) });
  else expect(step.kind).toBe(expected);
});
