// Scenarios in which late requests bring back the marks of an earlier series while a member continues alone.

import { expect } from "bun:test";
import { testSeed } from "../../../src/io/testing/test-seed.ts";
import { long } from "../../support/marks.ts";
import { expectNoViolation } from "../archive/stage-run.ts";
import { MARK } from "./pair.ts";
import { runWitnessSeed } from "./run.ts";

/** Time in which an idle member reads the witness, and acts on it. */
const NOTICE_MS = 40_000;

function scenario(name, script) {
  const run = (pair) => script(pair, toolsOf(pair));
  long.test(name, () =>
    expectNoViolation(runWitnessSeed({ seed: testSeed, focus: "volumes" }, run)),
  );
}

/** The store keeps a copy of every request that changes a mark. The first attempt of each deletion fails. */
function toolsOf(pair) {
  const { store, machines } = pair;
  /** The machines that cannot reach the store. */
  const offline = new Set();
  const copies = new Map(machines.map((machine) => [machine, { create: [], remove: [] }]));
  const fateOf = (machine, request) => {
    if (offline.has(machine)) return { delayMs: 0, outcome: "rejected" };
    const kind = request.split(" ")[0];
    if (kind === "read" || !MARK.test(request)) return null;
    const sent = copies.get(machine)[kind];
    const outcome = kind === "remove" && sent.length % 2 === 0 ? "rejected" : "answered";
    queueMicrotask(() =>
      sent.push([...store.lateRequests].findLast((each) => each.request === request)),
    );
    return { delayMs: 0, outcome, copyAfterMs: Infinity };
  };
  store.script = (process, request) =>
    fateOf(
      machines.find(({ instance }) => instance?.process === process),
      request,
    );
  const restart = async (machine) => {
    pair.kill(machine);
    pair.site.deploy(machine);
    await pair.require("no start", () => machine.instance?.isServing);
  };
  return {
    offline,
    restart,
    copiesOf: (machine) => copies.get(machine),
    /** Makes a member replace its mark, by giving it another URL for the same store. */
    async rename(machine) {
      pair.locations.set(machine, { store, url: "a://renamed" });
      await restart(machine);
    },
    async lead(machine) {
      const { member } = machine.instance;
      await pair.require("no transfer", () => {
        pair.site.leader()?.member.node.raft.transferLeadership(member.memberId);
        return member.node.isLeader();
      });
    },
  };
}

/** Lets `holder` acknowledge a write alone and freeze, so that it cannot react to what follows. */
async function writeAloneAndFreeze(pair, holder) {
  pair.cut();
  await pair.require("no claim", () => pair.holdsWitness(holder));
  await pair.requireService(holder);
  holder.instance.process.pause();
}

async function expectNoClaim(pair, machine) {
  expect(await pair.until(() => pair.holdsWitness(machine), NOTICE_MS)).toBe(false);
}

async function resume(pair, holder) {
  holder.instance.process.resume();
  await pair.settle();
}

scenario(
  "a restart during an outage leaves no deletion that could arrive late",
  async (pair, tools) => {
    const [first, second] = await pair.settle();
    const series = pair.series();
    for (const machine of pair.machines) tools.offline.add(machine);
    await tools.lead(second);
    await pair.requireService(first);
    await tools.restart(first);
    tools.offline.delete(first);
    await pair.stage.sleep(NOTICE_MS);
    tools.offline.clear();
    await tools.lead(first);
    await pair.settle();
    await writeAloneAndFreeze(pair, first);
    const { create, remove } = tools.copiesOf(first);
    for (const late of [...remove, create[0]]) await late.arrive();
    expect(pair.series()).toBe(series);
    await expectNoClaim(pair, second);
    expect(remove).toEqual([]);
    await resume(pair, first);
  },
);

scenario("a series that both members have left entitles nobody", async (pair, tools) => {
  const [holder, other] = await pair.settle();
  const series = pair.series();
  await tools.rename(holder);
  await pair.settle(() => pair.series() !== series);
  await tools.lead(holder);
  await pair.settle();
  await writeAloneAndFreeze(pair, holder);
  const { create, remove } = tools.copiesOf(holder);
  for (const late of [remove[0], create[0]]) await late.arrive();
  expect([pair.series(), pair.latestRecord().holder]).toEqual([series, "0"]);
  await expectNoClaim(pair, other);
  await resume(pair, holder);
});

scenario(
  "a series that only one member has joined and left entitles nobody",
  async (pair, tools) => {
    const [early, late] = pair.machines;
    const { offline } = tools;
    const { objects } = pair.store.files.store;
    const joins = () => [...objects.keys()].filter((name) => /-\w+\/members\//.test(name)).length;
    offline.add(early);
    for (const machine of pair.machines) pair.site.deploy(machine);
    await pair.require("no mark", () => objects.keys().some((name) => MARK.test(name)));
    offline.add(late);
    offline.delete(early);
    await pair.require("no join", () => joins() === 1, NOTICE_MS);
    const first = pair.series();
    await tools.rename(early);
    await pair.require("no second join", () => joins() === 2, NOTICE_MS);
    offline.clear();
    await pair.settle();
    await tools.lead(late);
    await pair.settle();
    const second = pair.series();

    // If the leader joined the first series now, it would find both joins, and could release and claim it.
    offline.add(early);
    const { create, remove } = tools.copiesOf(early);
    for (const copy of [remove[0], create[0]]) await copy.arrive();
    expect(pair.series()).toBe(first);
    await pair.stage.sleep(NOTICE_MS);
    pair.cut();
    if (await pair.until(() => pair.holdsWitness(late))) await pair.requireService(late);
    late.instance.process.pause();

    // Its peer still remembers the second series, whose latest record names both.
    for (const copy of [remove[1], create[1]]) await copy.arrive();
    expect(
      pair
        .series()
        .split("-")
        .filter((nonce) => second.includes(nonce)),
    ).not.toEqual([]);
    offline.clear();
    await expectNoClaim(pair, early);
    await resume(pair, late);
  },
);
