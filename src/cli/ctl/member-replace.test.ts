import { afterEach, beforeEach, expect, test } from "bun:test";
import {
  EtcdError,
  errLearnerNotReady,
  errNotSupportedForLearner,
  errPermissionDenied,
  errTooManyLearners,
  errUnhealthy,
  GrpcCode,
  type Member,
} from "../../api/index.ts";
import { type FakeCall, FakeMember } from "../../client/testing/fake-member.ts";
import { skipPauses } from "../testing/run-line.ts";
import { startScriptedMember } from "../testing/scripted-member.ts";
import { nextStep } from "./member-replace.ts";
import { runOurs } from "./testing/reference-program.ts";

let time;
beforeEach(() => {
  time = skipPauses();
});
afterEach(() => time.dispose());

const errTimeout = new EtcdError(GrpcCode.DeadlineExceeded, "context deadline exceeded");
const OLD = 1n;
const URLS = ["http://new:2380"];

function member(ID: bigint, url: string, isLearner = false): Member {
  return { ID, name: "", peerURLs: [url], clientURLs: [], isLearner };
}

test("the old member goes only when the new one votes", () => {
  const others = [member(OLD, "http://old:2380"), member(2n, "http://other:2380")];
  expect(nextStep(others, OLD, URLS)).toBe("add");
  expect(nextStep([...others, member(3n, URLS[0]!, true)], OLD, URLS)).toBe("promote");
  expect(nextStep([...others, member(3n, URLS[0]!)], OLD, URLS)).toBe("remove");
  expect(nextStep([others[1]!, member(3n, URLS[0]!)], OLD, URLS)).toBe("done");
});

test("a new member with the address of the old one comes after it", () => {
  const others = [member(OLD, URLS[0]!), member(2n, "http://other:2380")];
  expect(nextStep(others, OLD, URLS)).toBe("free-the-address");
  expect(nextStep([others[1]!, member(3n, URLS[0]!, true)], OLD, URLS)).toBe("promote");
  expect(nextStep([others[1]!], OLD, URLS)).toBe("unknown");
});

test("who was removed may be asked for the members, and does not answer", async () => {
  const [old, successor] = [member(OLD, "http://old:2380"), member(3n, URLS[0]!)];
  let members = [old, successor].map((each) => ({ ...each, name: "m1" }));
  let isSilent = false;
  const fake = await FakeMember.start((name: string, _request: unknown, call: FakeCall) => {
    if (name === "MemberRemove") {
      members = members.slice(1);
      isSilent = true;
    } else if (isSilent) {
      isSilent = false;
      call.finish(GrpcCode.DeadlineExceeded, "context deadline exceeded");
      return;
    }
    call.answer({ members });
  });
  const args = ["member", "replace", "1", `--peer-urls=${URLS}`];
  const { code, stdout } = await runOurs({ args }, fake.endpoint);
  await fake.stop();
  expect(stdout).toBe(
    "Member 1 is removed\nWaiting: context deadline exceeded\nMember 1 is replaced\n",
  );
  expect(code).toBe(0);
});

test("a member that does not answer is removed before the new one is added", async () => {
  using dead = await startScriptedMember({ Status: errTimeout });
  const old = { ...member(OLD, "http://old:2380"), clientURLs: [`http://${dead.endpoint}`] };
  const successor = { ...member(3n, URLS[0]!), name: "new" };
  let members = [old];
  const fake = await FakeMember.start((name: string, _request: unknown, call: FakeCall) => {
    if (name === "MemberRemove") members = [];
    if (name === "MemberAdd") {
      if (members.includes(old)) {
        call.finish(GrpcCode.Unavailable, "etcdserver: unhealthy cluster");
        return;
      }
      members = [successor];
    }
    call.answer({ member: successor, members });
  });
  const args = ["member", "replace", "1", `--peer-urls=${URLS}`, "--name=new"];
  const { code, stdout } = await runOurs({ args }, fake.endpoint);
  await fake.stop();
  expect(stdout).toStartWith("Member 1 is removed\nMember 3 is added as a learner.");
  expect(stdout).toEndWith("Member 1 is replaced\n");
  expect(code).toBe(0);
});

test.each([
  [false, ["--name=m4"], "whose name is m2"],
  [true, [], "whose name is m2"],
  [false, ["--name=m2"], "already a voter"],
  [true, ["--name=m2", `--peer-urls=${URLS},http://b:2380`], "whose peer URLs are"],
])("another member is not taken for the successor (%p, %j)", async (isLearner, flags, message) => {
  const members = [
    { ...member(OLD, "http://old:2380"), name: "m1" },
    { ...member(2n, URLS[0], isLearner), name: "m2" },
  ];
  const calls = new Set<string>();
  const fake = await FakeMember.start((name: string, _request: unknown, call: FakeCall) => {
    calls.add(name);
    call.answer({ members });
  });
  const args = ["member", "replace", "1", `--peer-urls=${URLS}`, ...flags];
  const { code, stderr } = await runOurs({ args }, fake.endpoint);
  await fake.stop();
  expect(stderr).toContain(message);
  expect([code, ...calls]).toEqual([1, "MemberList"]);
});

test("a mistyped ID is not reported as replaced", async () => {
  const members = [{ ...member(2n, URLS[0]), name: "m2" }];
  const fake = await FakeMember.start((_name, { check_ID }, call: FakeCall) =>
    call.answer({ members, is_unknown_ID: check_ID === 9n }),
  );
  const args = ["member", "replace", "9", `--peer-urls=${URLS}`];
  const { code, stderr } = await runOurs({ args }, fake.endpoint);
  await fake.stop();
  expect([code, stderr]).toEqual([1, "Error: 9 is not a member, and never was one\n"]);
});

test("a second run prints the settings again, with a name for each member", async () => {
  const old = { ...member(OLD, "http://old:2380"), name: "m1" };
  const members = [old, member(3n, URLS[0], true)];
  const fake = await FakeMember.start((_name, _request, call) => call.answer({ members }));
  const args = ["member", "replace", "1", `--peer-urls=${URLS}`, "--wait=0s"];
  const { stdout } = await runOurs({ args }, fake.endpoint);
  await fake.stop();
  expect(stdout).toContain('ETCD_INITIAL_CLUSTER="1=http://old:2380,m1=http://new:2380"');
});

test("the name of a third member is refused before anything changes", async () => {
  const members = [OLD, 2n].map((ID) => ({ ...member(ID, `http://m${ID}:2380`), name: `m${ID}` }));
  const calls = new Set();
  const fake = await FakeMember.start((name, _request, call) => {
    calls.add(name);
    call.answer({ member: members[0], members });
  });
  const args = ["member", "replace", "1", `--peer-urls=${URLS}`, "--name=m2", "--wait=0s"];
  const { code, stderr } = await runOurs({ args }, fake.endpoint);
  await fake.stop();
  expect(stderr).toContain("is already named m2");
  expect([code, ...calls]).toEqual([1, "MemberList"]);
});

test("the name of a third member is also refused for a learner that has not started", async () => {
  const named = [OLD, 2n].map((ID) => ({ ...member(ID, `http://m${ID}:2380`), name: `m${ID}` }));
  const members = [...named, member(3n, URLS[0], true)];
  const fake = await FakeMember.start((_name, _request, call) => call.answer({ members }));
  const args = ["member", "replace", "1", `--peer-urls=${URLS}`, "--name=m2", "--wait=0s"];
  const { stdout, stderr } = await runOurs({ args }, fake.endpoint);
  await fake.stop();
  expect([stdout, stderr]).toEqual(["", expect.stringContaining("is already named m2")]);
});

test.each([
  ["m2", "http://old:2380", ["--name=m1"], `1=http://old:2380,m1=${URLS},m2=http://other:2380`],
  ["m1", "http://old:2380", [], `1=http://old:2380,2=http://other:2380,m1=${URLS}`],
  ["m1", URLS[0], [], `2=http://other:2380,m1=${URLS}`],
])("beside %s, m1 at %s passes on its name with %j", async (otherName, url, flags, listed) => {
  const other = { ...member(2n, "http://other:2380"), name: otherName };
  let members = [other, { ...member(OLD, url), name: "m1" }];
  const fake = await FakeMember.start((name, _request, call) => {
    if (name === "MemberRemove") members = [other];
    if (name === "MemberAdd") members = [...members, member(3n, URLS[0], true)];
    call.answer({ member: members.at(-1), members });
  });
  const args = ["member", "replace", "1", `--peer-urls=${URLS}`, "--wait=0s", ...flags];
  const { stdout } = await runOurs({ args }, fake.endpoint);
  await fake.stop();
  expect(stdout).toContain(`ETCD_INITIAL_CLUSTER="${listed}"`);
});

test.each([
  [7n, "Member 1 is replaced"],
  [8n, "context deadline exceeded; run the same command again"],
])(
  "after the removal from cluster 7, the successor answers for cluster %p",
  async (id, message) => {
    const header = (cluster_id) => ({ cluster_id });
    const successor = { ...member(3n, URLS[0]), name: "m1" };
    const other = await FakeMember.start((_name, _request, call) =>
      call.answer({ header: header(id), members: [successor], is_unknown_ID: id !== 7n }),
    );
    successor.clientURLs = [`http://${other.endpoint}`];
    const members = [{ ...member(OLD, "http://old:2380"), name: "m1" }, successor];
    let isRemoved = false;
    const fake = await FakeMember.start((name, _request, call) => {
      if (isRemoved) call.finish(GrpcCode.DeadlineExceeded, "context deadline exceeded");
      else call.answer({ header: header(7n), members });
      isRemoved ||= name === "MemberRemove";
    });
    const args = ["member", "replace", "1", `--peer-urls=${URLS}`, "--wait=0s"];
    const { stdout, stderr } = await runOurs({ args }, fake.endpoint);
    await Promise.all([fake.stop(), other.stop()]);
    expect(stdout + stderr).toContain(message);
  },
);

const ADD = ["member", "add", "new", `--peer-urls=${URLS}`];

test.each([
  ["a learner", errNotSupportedForLearner.code, errNotSupportedForLearner.message],
  ["a member that is still starting", GrpcCode.DeadlineExceeded, "context deadline exceeded"],
])("`member add --promote` continues after it has asked %s", async (_, status, message) => {
  let members = [{ ...member(OLD, "http://old:2380"), name: "old" }];
  let isNewMemberAsked = false;
  const fake = await FakeMember.start((name: string, _request: unknown, call: FakeCall) => {
    if (isNewMemberAsked) {
      isNewMemberAsked = false;
      call.finish(status, message);
      return;
    }
    if (name !== "MemberList") {
      isNewMemberAsked = name === "MemberAdd";
      members = [members[0], { ...member(3n, URLS[0], isNewMemberAsked), name: "new" }];
    }
    call.answer({ member: members[1], members });
  });
  const { code, stdout } = await runOurs({ args: [...ADD, "--promote"] }, fake.endpoint);
  await fake.stop();
  expect(stdout).toEndWith("new is one of its voters\n");
  expect(code).toBe(0);
});

test("a promotion reaches a voter although every second request goes to the learner", async () => {
  const first = { ...member(OLD, "http://old:2380"), name: "old" };
  let isLearner = true;
  let requests = 0;
  const fake = await FakeMember.start((name: string, _request: unknown, call: FakeCall) => {
    if (++requests % 2 === 0 && isLearner) {
      call.finish(errNotSupportedForLearner.code, errNotSupportedForLearner.message);
      return;
    }
    if (name === "MemberPromote") isLearner = false;
    call.answer({ members: [first, { ...member(3n, URLS[0], isLearner), name: "new" }] });
  });
  const { code, stdout } = await runOurs(
    { args: [...ADD, "--promote", "--wait=3s"] },
    fake.endpoint,
  );
  await fake.stop();
  expect(stdout).toEndWith("new is one of its voters\n");
  expect(code).toBe(0);
});

test.each([false, true])(
  "`member add --promote` prints the settings once and promotes the learner (second run: %p)",
  async (isSecondRun) => {
    const first = { ...member(OLD, "http://old:2380"), name: "old" };
    let added = isSecondRun ? [member(3n, URLS[0]!, true)] : [];
    const changes: string[] = [];
    const fake = await FakeMember.start((name: string, request: unknown, call: FakeCall) => {
      if (name !== "MemberList") changes.push(name);
      if (name === "MemberAdd") {
        added = [member(3n, URLS[0]!, (request as { isLearner: boolean }).isLearner)];
      }
      if (name === "MemberPromote") added = [{ ...added[0]!, isLearner: false }];
      call.answer({ member: added[0], members: [first, ...added] });
      added = added.map((each) => ({ ...each, name: "new" }));
    });
    const { code, stdout } = await runOurs({ args: [...ADD, "--promote"] }, fake.endpoint);
    await fake.stop();
    expect(changes).toEqual(isSecondRun ? ["MemberPromote"] : ["MemberAdd", "MemberPromote"]);
    expect(stdout.match(/^ETCD_INITIAL_CLUSTER=.*/gm)).toEqual([
      'ETCD_INITIAL_CLUSTER="new=http://new:2380,old=http://old:2380"',
    ]);
    expect(stdout).toEndWith("The cluster has 2 members, and new is one of its voters\n");
    expect(code).toBe(0);
  },
);

test.each([
  [["--promote"], "the peer URL belongs to member 3, whose name is other"],
  [["--promote", "-w", "json"], "--promote supports only --write-out=simple"],
  [["--wait=1m"], "--wait requires --promote"],
])("`member add` with %j fails without a change", async (flags, message) => {
  const changes: string[] = [];
  const fake = await FakeMember.start((name: string, _request: unknown, call: FakeCall) => {
    if (name !== "MemberList") changes.push(name);
    call.answer({ members: [{ ...member(3n, URLS[0]!, true), name: "other" }] });
  });
  const { code, stderr } = await runOurs({ args: [...ADD, ...flags] }, fake.endpoint);
  await fake.stop();
  expect(stderr).toContain(message);
  expect(code).not.toBe(0);
  expect(changes).toEqual([]);
});

test.each([
  [{ ...member(OLD, "http://old:2380"), name: "new" }, "1 (http://old:2380) is already named new"],
  [
    member(0x2an, "http://typo:2380", true),
    "remove it with: cairn ctl member remove 2a --endpoints ",
  ],
])("`member add --promote` names the member that is in its way (%#)", async (other, message) => {
  const fake = await FakeMember.start((name: string, _request: unknown, call: FakeCall) => {
    if (name === "MemberList") call.answer({ members: [other] });
    else call.finish(GrpcCode.FailedPrecondition, errTooManyLearners.message);
  });
  const { code, stderr } = await runOurs({ args: [...ADD, "--promote"] }, fake.endpoint);
  await fake.stop();
  expect(stderr).toContain(message);
  expect(code).toBe(1);
});

const M1 = { ...member(OLD, "http://old:2380"), name: "m1" };
const SUCCESSOR = { ...member(3n, URLS[0]), name: "m1" };
const LEARNER = { ...SUCCESSOR, isLearner: true };

/** Replaces member 1 while the cluster reports one list of members after the other. Returns the changes. */
async function replace(lists, script, ...flags) {
  const MemberList = lists.map((members) => (Array.isArray(members) ? { members } : members));
  using fake = await startScriptedMember({ MemberList, MemberRemove: {}, ...script });
  const args = ["member", "replace", "1", `--peer-urls=${URLS}`, "--wait=2s", ...flags];
  const { code, stderr } = await runOurs({ args }, fake.endpoint);
  return [code, stderr, fake.calls.filter((name) => name !== "MemberList").join(" ")];
}

test.each([
  [[[]], {}, "is not a member, and no member has", ""],
  [[errTimeout], {}, "Error: context deadline exceeded\n", ""],
  [[[M1]], { MemberAdd: errPermissionDenied }, "permission denied\n", "MemberAdd"],
  [[[M1, { ...LEARNER, name: "" }]], {}, "has not started; run the same", ""],
  [[[M1, LEARNER]], { MemberPromote: errPermissionDenied }, "denied\n", "MemberPromote"],
  [
    [[M1, LEARNER]],
    { MemberPromote: errLearnerNotReady },
    "run the same command again",
    "MemberPromote MemberPromote MemberPromote",
  ],
  [[[M1, SUCCESSOR], errPermissionDenied], {}, "permission denied\n", "MemberRemove"],
])("a replacement stops where it cannot continue (%#)", async (lists, script, text, changes) => {
  expect(await replace(lists, script)).toEqual([1, expect.stringContaining(text), changes]);
});

test("a member that responds is not removed to make the cluster accept a new one", async () => {
  using old = await startScriptedMember({ Status: {} });
  const members = [{ ...M1, clientURLs: [`http://${old.endpoint}`] }];
  const [code, , changes] = await replace([members], { MemberAdd: errUnhealthy });
  expect([code, changes]).toEqual([1, "MemberAdd MemberAdd MemberAdd"]);
});

test("a successor with another name counts once it has been seen as a learner", async () => {
  const [learner, voter] = [LEARNER, SUCCESSOR].map((each) => ({ ...each, name: "m3" }));
  const unstarted = member(4n, "http://other:2380", true);
  const lists = [[M1, learner], [M1, voter], [voter]].map((list) => [...list, unstarted]);
  const outcome = await replace(lists, { MemberPromote: {} }, "--name=m3");
  expect(outcome).toEqual([0, "", "MemberPromote MemberRemove"]);
  expect(await replace([[SUCCESSOR, unstarted]], {})).toEqual([0, "", ""]);
});

test("a successor that has started may share its name with a third member", async () => {
  const namesake = { ...member(2n, "http://other:2380"), name: "m1" };
  const lists = [
    [M1, namesake, SUCCESSOR],
    [namesake, SUCCESSOR],
  ];
  expect(await replace(lists, {}, "--name=m1")).toEqual([0, "", "MemberRemove"]);
});

test("a third member that has not started has no name that could be taken", async () => {
  const members = [M1, member(4n, "http://other:2380")];
  const [, , changes] = await replace([members], { MemberAdd: errPermissionDenied });
  expect(changes).toBe("MemberAdd");
});
