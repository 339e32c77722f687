// Two real members with a witness, as their operator sees them. test/soak/cluster-faults.ts has the random faults.

import { expect } from "bun:test";
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { method } from "../../conformance/differential/grpc-client.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ClusterProcesses, quickCluster } from "../../support/cluster/cluster-processes.ts";
import { witnessDirectory } from "../../support/cluster/witness-store.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { hasLongTests, long } from "../../support/marks.ts";
import { releasedProgram } from "../../support/released-program.ts";
import { PREVIOUS_RELEASE } from "../../support/releases.ts";
import { runProgram } from "../../support/run-program.ts";

const released = hasLongTests ? releasedProgram(PREVIOUS_RELEASE) : null;

const start = (flags, command = cairnCommand("server")) =>
  ClusterProcesses.start({ command, size: 2, flags, ...quickCluster });
const page = async ({ endpoint }, path) => (await fetch(`http://${endpoint}${path}`)).text();
const put = (cluster, key) => cluster.ask(method("KV", "Put"), { key, value: "v" });

async function run(role, ...words) {
  const cmd = [...cairnCommand(role), ...words];
  const { code, stdout, stderr } = await runProgram({ cmd, limitMs: WAIT_MS });
  return { code, text: stdout + stderr };
}

const ctl = ({ endpoint }, ...words) => run("ctl", `--endpoints=${endpoint}`, ...words);

/** Waits until either member can continue alone, and returns the leader first. */
async function ready(cluster) {
  await cluster.waitHealthy();
  await cluster.wait("the witness", async () => {
    const pages = await Promise.all(cluster.members.map((member) => page(member, "/status")));
    return pages.every((text) => JSON.parse(text).witness.state === "ready");
  });
  const leader = await cluster.waitForLeader();
  return [leader, ...cluster.othersOf(leader)];
}

async function expectDiagnosis(cluster, member, pattern) {
  let result;
  const matches = async () => {
    result = await ctl(member, "doctor", "--command-timeout=2s");
    return pattern.test(result.text.replace(/\s+/g, " "));
  };
  await cluster.wait(`${pattern}`, matches).catch((error) => {
    throw new Error(`${result.text}\n${error.message}`);
  });
  expect(result.code).not.toBe(0);
}

/** Writes new keys until the returned function is called, which then expects every member to have them. */
function keepWriting(cluster) {
  const keys = [];
  let isDone = false;
  const writing = (async () => {
    while (!isDone) {
      const key = `/written/${keys.length}`;
      await put(cluster, key);
      keys.push(key);
      await Bun.sleep(10);
    }
  })();
  return async () => {
    isDone = true;
    await writing;
    for (const member of cluster.members) {
      const { text } = await ctl(member, "get", "/written/", "--prefix", "--keys-only");
      expect(text.split("\n").filter(Boolean)).toEqual(keys.toSorted());
    }
  };
}

long.test("doctor and the gauge notice a store that fails while both members run", async () => {
  await using store = witnessDirectory();
  await using cluster = await start([store.flag]);
  const [leader] = await ready(cluster);
  expect((await ctl(leader, "doctor")).text).not.toContain("voting members, but tolerates");
  expect(await page(leader, "/metrics")).toContain("\ncairn_witness_ready 1\n");
  const repair = store.fail();
  await expectDiagnosis(cluster, leader, new RegExp(`${leader.name} cannot use the witness`));
  expect(await page(leader, "/metrics")).toContain("\ncairn_witness_ready 0\n");
  await put(cluster, "during the outage");
  repair();
  await ready(cluster);
});

long.test(
  "doctor notices a member without the flag, and an earlier cluster's records",
  async () => {
    await using store = witnessDirectory();
    const flags = [store.flag];
    await using cluster = await start(flags);
    const [leader, follower] = await ready(cluster);
    flags.pop();
    await follower.terminate();
    cluster.restart(follower);
    await expectDiagnosis(cluster, leader, new RegExp(`${follower.name} runs without --witness`));

    for (const member of cluster.members) await member.kill();
    flags.push(store.flag);
    // An old record can only be told from a current one by its term, which each restart raises.
    for (let restarts = 0; restarts < 2; restarts++) {
      for (const member of cluster.members) cluster.restart(member);
      await ready(cluster);
      for (const member of cluster.members) await member.kill();
    }
    for (const member of cluster.members) {
      member.wipe();
      member.spawn(cluster.flagsOf("new"));
    }
    await cluster.waitHealthy();
    await expectDiagnosis(cluster, leader, /cannot use the witness/);
    expect(await page(await cluster.waitForLeader(), "/metrics")).toContain("witness_ready 0\n");
  },
);

long.test("doctor and recover-quorum name the holder for which a member waits", async () => {
  await using store = witnessDirectory();
  await using cluster = await start([store.flag]);
  const [outdated, holder] = await ready(cluster);
  await outdated.kill();
  await put(cluster, "alone");
  await expectDiagnosis(cluster, holder, new RegExp(`Only ${holder.name} can continue alone`));
  const { memberId } = JSON.parse(await page(holder, "/status"));
  await holder.kill();
  cluster.restart(outdated);
  const waits = new RegExp(`waiting for (${holder.name}|member ${memberId}).* loses every write`);
  await expectDiagnosis(cluster, outdated, waits);
  expect(await page(outdated, "/metrics")).toContain("\ncairn_witness_ready 0\n");
  const directory = `--data-dir=${outdated.dataDirectory}`;
  const { text } = await run("util", "recover-quorum", "--dry-run", directory);
  // The killed member may not have applied the entry with its peer's name.
  expect(text).toMatch(new RegExp(`Warning: (${holder.name}|${memberId}) holds the witness`));
  cluster.restart(holder);
  await ready(cluster);
  expect((await ctl(outdated, "get", "alone")).text).toBe("alone\nv\n");
});

long.test("util repair replaces a member while the holder keeps serving", async () => {
  await using store = witnessDirectory();
  await using cluster = await start([store.flag]);
  const [holder, broken] = await ready(cluster);
  await broken.kill();
  await put(cluster, "alone");
  const log = join(broken.dataDirectory, "member", "wal");
  for (const name of readdirSync(log)) rmSync(join(log, name));
  const flags = [`--data-dir=${broken.dataDirectory}`, `--endpoints=${holder.endpoint}`];
  const { text } = await run(
    "util",
    "repair",
    ...flags,
    "--from-peers",
    "--replace=member",
    `--name=${broken.name}`,
  );
  expect(text).toMatch(/member promote \w+/);
  await put(cluster, "before the new member starts");
  cluster.restart(broken);
  const promote = /member promote \w+/.exec(text)[0].split(" ");
  await cluster.wait("the promotion", async () => (await ctl(holder, ...promote)).code === 0);
  await ready(cluster);
});

long.test(
  "a rolling restart that does not wait for the previous member loses no write",
  async () => {
    await using store = witnessDirectory();
    // The second member gets five election timeouts to start, which must suffice on a busy machine.
    const options = { command: cairnCommand("server"), size: 2, flags: [store.flag] };
    await using cluster = await ClusterProcesses.start(options);
    const [first, second] = await ready(cluster);
    const check = keepWriting(cluster);
    await first.terminate();
    await put(cluster, "without the first");
    cluster.restart(first);
    await second.terminate();
    await put(cluster, "without the second");
    cluster.restart(second);
    await ready(cluster);
    await check();
  },
);

const withRelease = long.needs(`commit ${PREVIOUS_RELEASE}`);
const [OLDER, NEWER] = [[released, "server"], cairnCommand("server")];

/** Restarts a member with another program. */
async function change(cluster, member, command) {
  await member.terminate();
  member.command = command;
  cluster.restart(member);
}

/** Kills a member, expects the other one to accept a write, and waits until either can continue alone again. */
async function failOver(cluster, victim) {
  await ready(cluster);
  await victim.kill();
  await put(cluster, `without ${victim.name}`);
  cluster.restart(victim);
  await ready(cluster);
}

/** Expects a member that has been rolled back and upgraded again to wait for its peer, and to say why. */
async function expectToNeedPeer(cluster, member) {
  let status;
  await cluster.wait("the state of the witness", async () => {
    status = await page(member, "/status")
      .then(JSON.parse)
      .catch(() => ({}));
    return ["failed", "held"].includes(status.witness?.state);
  });
  expect(status.witness.message).toMatch(/rolled back to .*; start the other voter, or undo/);
  expect(status.hasLeader).toBe(false);
}

withRelease.test.each(["leader", "follower"])(
  "a pair is upgraded with its %s first and rolled back, fails over in between, and loses no write",
  async (role) => {
    await using store = witnessDirectory();
    await using cluster = await start([store.flag], OLDER);
    const members = await ready(cluster);
    const [first, second] = role === "leader" ? members : members.toReversed();
    const check = keepWriting(cluster);
    await change(cluster, first, NEWER);
    await failOver(cluster, second);
    await change(cluster, second, NEWER);
    await ready(cluster);
    await change(cluster, first, OLDER);
    await failOver(cluster, second);
    await change(cluster, second, OLDER);
    await ready(cluster);
    await change(cluster, first, NEWER);
    await failOver(cluster, second);
    await check();
  },
);

withRelease.test(
  "a member that is upgraded again does not continue a witness that was moved after its rollback",
  async () => {
    await using original = witnessDirectory();
    await using moved = witnessDirectory();
    const flags = [original.flag];
    await using cluster = await start(flags);
    const [holder, outdated] = await ready(cluster);
    flags[0] = moved.flag;
    // A planned stop would let the peer claim the original witness, which would then show that it is outdated.
    const restore = original.fail();
    for (const member of [holder, outdated]) await change(cluster, member, OLDER);
    await ready(cluster);
    await outdated.kill();
    await put(cluster, "after the move");
    await holder.kill();

    restore();
    flags[0] = original.flag;
    await change(cluster, outdated, NEWER);
    await expectToNeedPeer(cluster, outdated);

    await change(cluster, holder, NEWER);
    await ready(cluster);
    await holder.kill();
    await put(cluster, "after the upgrade");
    expect((await ctl(outdated, "get", "after the move")).text).toBe("after the move\nv\n");
  },
);

long.test("a running pair gets a witness by a rolling restart, and then fails over", async () => {
  await using store = witnessDirectory();
  const flags = [];
  await using cluster = await start(flags);
  const check = keepWriting(cluster);
  flags.push(store.flag);
  for (const member of cluster.members) {
    await change(cluster, member, NEWER);
    await cluster.waitHealthy();
  }
  await failOver(cluster, (await ready(cluster))[0]);
  await check();
});

withRelease.test("a holder is upgraded and rolled back while its peer is dead", async () => {
  await using store = witnessDirectory();
  await using cluster = await start([store.flag], OLDER);
  const [dead, holder] = await ready(cluster);
  const check = keepWriting(cluster);
  await dead.kill();
  const replace = async (command) => {
    // A clean stop would wait for the peer first.
    await holder.kill();
    holder.command = command;
    cluster.restart(holder);
  };
  for (const command of [NEWER, OLDER]) {
    await put(cluster, "alone");
    await replace(command);
  }
  await put(cluster, "alone");
  // A second upgrade needs the peer, but changes nothing until then.
  await replace(NEWER);
  await expectToNeedPeer(cluster, holder);
  await replace(OLDER);
  await put(cluster, "alone");
  await replace(NEWER);
  cluster.restart(dead);
  await failOver(cluster, holder);
  await check();
});
