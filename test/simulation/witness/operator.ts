/** Disturbs two voters and their witness under load. After each round, either voter must be able to continue alone. */
import { LINK_FAULTS } from "../archive/bucket.ts";
import { scaled } from "../archive/stage.ts";
import { corruptDatabase, hasIntactDatabase } from "../lifecycle/corruption.ts";
import { restoreLive } from "../lifecycle/live-restore.ts";
import { MARK, type Pair } from "./pair.ts";

const THINK_MS = 400;
const ROUNDS = 2;
const RESTORE_MS = 60_000;

export async function runRounds(pair: Pair): Promise<void> {
  const { stage, machines, history } = pair;
  const random = stage.world.random("operator");
  const faults = faultsOf(pair, random);
  const strike = async (countMax: number): Promise<void> => {
    for (let left = 1 + random.below(countMax); left > 0; left--) {
      const [name, machine] = [random.pick(Object.keys(faults)), random.pick(machines)];
      stage.announce(name, machine.name);
      await faults[name](machine, scaled(random, 500, 12_000));
      await stage.sleep(scaled(random, 20, 6000));
    }
  };
  const rounds = {
    faults: () => strike(8),
    "more faults": () => strike(12),
    // A corrupt holder could not be repaired from its peer, so no other fault makes one.
    corruption: async () => {
      const machine = random.pick(machines);
      if (random.chance(0.5)) machine.instance?.kill();
      corruptDatabase(machine, random);
      await pair.settle(() => hasIntactDatabase(machine));
    },
    "live restore": async () => {
      const instance = random.pick(pair.site.serving());
      const restoring = restoreLive(instance, history, null, stage.nowMs + RESTORE_MS);
      if (random.chance(0.3)) await restoring;
      await stage.sleep(scaled(random, 10, 2000));
      await strike(3);
      await restoring;
    },
  };
  pair.store.strayChance = random.pick([0.05, 0.2, 0.5]);
  void load(pair, random);
  await pair.settle();
  for (let round = 0; round < ROUNDS; round++) {
    const name = random.pick(Object.keys(rounds));
    stage.announce(`round: ${name}`);
    await rounds[name]();
    await pair.settle();
  }
  // A late request may still create a claim or delete a mark, either of which suspends the failover.
  pair.store.strayChance = 0;
  await deliverLateRequests(pair, random, 1);
  await pair.settle();
  const victim = random.pick(machines);
  stage.announce("loss of a machine", victim.name);
  const isReady = pair.isWitnessReady();
  pair.kill(victim);
  if (isReady) await pair.requireService(pair.peerOf(victim));
}

/** Lets a share of the late requests arrive at once, in any order. */
async function deliverLateRequests({ store }: Pair, random, share: number): Promise<void> {
  const due = [...store.lateRequests].filter(() => random.chance(share));
  while (due.length > 0) await due.splice(random.below(due.length), 1)[0].arrive();
}

/** Late copies of both marks could rebuild an emptied store, which would then be one that was restored at any time. */
function emptyStore({ store }: Pair, random): void {
  const marks = [...store.lateRequests].filter(
    ({ request }) => request.startsWith("create") && MARK.test(request),
  );
  const kept = marks.length > 0 ? random.pick(marks).request : null;
  for (const late of marks) if (late.request !== kept) store.lateRequests.delete(late);
  store.empty();
}

async function load({ stage, site, history }: Pair, random): Promise<void> {
  for (;;) {
    await stage.sleep(-THINK_MS * Math.log(1 - random.next()));
    for (const instance of site.serving()) {
      history.watches.open(instance);
      if (random.chance(0.5)) void history.write(instance);
      else void history.checkRead(instance);
    }
  }
}

function faultsOf(pair: Pair, random) {
  const { stage, site, store, machines, history } = pair;
  const kill = (machine, downMs) => {
    machine.downUntilMs = stage.nowMs + downMs;
    machine.instance?.kill();
  };
  const cut = (durationMs) => {
    pair.cut();
    stage.world.after(durationMs, () => site.network.heal());
  };
  let restoreStore = null;
  return {
    kill,
    "kill the leader": (machine, ms) => kill(site.leader()?.machine ?? machine, ms),
    "power failure": (_, ms) => {
      for (const machine of machines.filter(() => random.chance(0.7))) {
        const disk = machine.instance?.disk;
        kill(machine, ms * random.next());
        disk?.crash(random.below(2 ** 31));
      }
    },
    stop: ({ instance }) => void instance?.stop(),
    pause: ({ instance }, ms) => {
      instance?.process.pause();
      stage.world.after(ms, () => instance?.latest.isUp && instance.process.resume());
    },
    cut: (_, ms) => cut(ms),
    // The store then serves the requests of both members at once, so that they race for the same record.
    "cut during a stall of the store": (_, ms) => {
      cut(8000 + ms);
      store.disturb("stalled", 6000, null);
      return stage.sleep(8000);
    },
    "one-way cut": (machine, ms) => {
      site.network.cut(machine.name, pair.peerOf(machine).name);
      stage.world.after(ms, () => site.network.heal());
    },
    "cut until a snapshot is needed": async (_, ms) => {
      cut(6000 + ms);
      await pair.until(() => machines.some((each) => pair.holdsWitness(each)), 6000);
      const leader = site.leader();
      if (leader?.isServing)
        await Promise.all(Array.from({ length: 80 }, () => history.write(leader)));
    },
    "stalled disk": ({ instance }, ms) => instance?.disk.stall(ms),
    "full disk": ({ instance }, ms) => instance?.disk.fill(random.below(64 << 10), ms),
    "outage of the store": ({ instance }, ms) =>
      store.disturb(
        random.pick(LINK_FAULTS),
        ms,
        (random.chance(0.5) && instance?.process) || null,
      ),
    "late requests arrive": () => deliverLateRequests(pair, random, random.next()),
    "late requests arrive during a failover": async (_, ms) => {
      cut(10_000 + ms);
      await pair.until(() => machines.some((each) => pair.holdsWitness(each)), 6000);
      await stage.sleep(1000);
      await deliverLateRequests(pair, random, random.next());
    },
    "emptied store": () => emptyStore(pair, random),
    // A store that forgets the current holder is indistinguishable from one in which that member never claimed.
    "restored store": () => {
      if (restoreStore !== null && !pair.isClaimed) restoreStore();
      if (restoreStore === null || random.chance(0.5)) restoreStore = store.copy();
    },
  };
}
