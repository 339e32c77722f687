/**
 * One run: a cluster, clients and watchers, faults for a while; then everything is healed, the members must agree
 * in bounded time, and all that was seen is judged. A run is a function of its seed.
 */

import { errNoSpace } from "../../../src/api/index.ts";
import { enableVerify } from "../../../src/base/assert.ts";
import { utf8Text } from "../../../src/base/bytes.ts";
import type { MemberOptions } from "../../../src/server/index.ts";
import { checkStore } from "../checkers/check-store.ts";
import { SameState } from "../checkers/same-state.ts";
import type { Violation } from "../checkers/violations.ts";
import { checkWatch } from "../checkers/watch-checks.ts";
import { AuthOperator, USER_NAMES } from "../clients/auth-operator.ts";
import { ClientCall } from "../clients/client-call.ts";
import { RandomRequests, TTL_MS_MAX } from "../clients/random-requests.ts";
import { RequestMaker } from "../clients/request-maker.ts";
import { SimClient } from "../clients/sim-clients.ts";
import { SimOperator } from "../clients/sim-operator.ts";
import { SimUser } from "../clients/sim-user.ts";
import { SimWatcher } from "../clients/sim-watcher.ts";
import { callMember, responseOf } from "../clients/wire.ts";
import { type Age, type AgeBits, drawAge } from "../members/age.ts";
import { CLOCK_DRIFT_MAX, RandomSettings } from "../members/random-settings.ts";
import { SimArchive } from "../members/sim-archive.ts";
import { SimCluster } from "../members/sim-cluster.ts";
import { ArchiveCheck } from "../oracles/archive-check.ts";
import { AuthOracle } from "../oracles/auth-oracle.ts";
import { LeaseOracle } from "../oracles/lease-oracle.ts";
import { MemberOracles } from "../oracles/member-oracles.ts";
import { Recorder } from "../oracles/recorder.ts";
import { replayArchive } from "../oracles/replay-archive.ts";
import { ServiceCheck } from "../oracles/service-check.ts";
import { SpaceCheck } from "../oracles/space-check.ts";
import { rowsFingerprint, stateFingerprint } from "../oracles/state-fingerprint.ts";
import { SLOW_FOCUSES, Slowness } from "../slow/slowness.ts";
import { RUN_LIMITS, RunawayRun, type RunLimits } from "../world/run-limits.ts";
import { GOOD_LINK, SimNetwork } from "../world/sim-network.ts";
import { GOOD_STORE, SimStore } from "../world/sim-store.ts";
import { SimWorld } from "../world/sim-world.ts";
import { SimFaults } from "./sim-faults.ts";
import { type FaultKind, type Profile, profileOf, USERS } from "./sim-profile.ts";

export interface RunOptions {
  readonly seed: number;
  /** Instead of the one that the seed draws. */
  readonly focus?: string;
  /** Instead of the one that the seed draws. */
  readonly age?: AgeBits;
  readonly traceSink?: (line: string) => void;
  readonly durationMs?: number;
  readonly settings?: Partial<MemberOptions>;
  readonly limits?: Partial<RunLimits>;
}

export interface RunResult {
  readonly seed: number;
  readonly profile: Profile;
  readonly violations: readonly Violation[];
  readonly virtualMs: number;
  readonly events: number;
  readonly traceHash: string;
  readonly lastLines: readonly string[];
  readonly faults: ReadonlyMap<FaultKind, number>;
  readonly ends: ReadonlyMap<string, number>;
  readonly requests: { readonly ok: number; readonly failed: number; readonly unknown: number };
  readonly watchResponses: number;
  readonly snapshots: number;
  /** Number of records in the witness that name one member. */
  readonly claims: number;
  /** The counters of an old cluster that have reached their power of two. */
  readonly crossed: readonly string[];
  /** Number of compactions that members have proposed to make room. */
  readonly compactions: number;
  /** Number of replaced versions whose deadline a client has read. */
  readonly checkedDeadlines: number;
  /** How many keys users saw and wrote while authentication was on, root aside. */
  readonly judgedKeys: { readonly read: number; readonly write: number };
  /** How many logins were given a token, and how many had a password that was not right. */
  readonly judgedLogins: { readonly accepted: number; readonly refused: number };
}

/** Everything must be in agreement so soon after the last fault. */
const AGREEMENT_MS_MAX = 90_000;
const LOOK_MS = 170;
const WATCHED_MS_MAX = 20_000;
/** The longest time to live, once again for a new leader, and the leader's scans. */
const EXPIRY_MS_MAX = 20_000;
/** The archiver waits up to half a minute before it tries again. */
const ARCHIVED_MS_MAX = 60_000;
const CLIENT_TIMEOUT_MS = 9000;
const STEPS_MAX = 400_000;
const TRACE_LINES = 400;

export function runSeed(options: RunOptions): RunResult {
  return new SimRun(options).run();
}

class SimRun {
  readonly #world: SimWorld;
  readonly #profile: Profile;
  readonly #recorder = new Recorder();
  readonly #network: SimNetwork;
  readonly #cluster: SimCluster;
  readonly #faults: SimFaults;
  readonly #operator: SimOperator;
  readonly #requests: RandomRequests;
  readonly #maker: RequestMaker;
  readonly #leases: LeaseOracle;
  readonly #oracles: MemberOracles;
  /** Null where there are no users. */
  readonly #auth: { readonly oracle: AuthOracle; readonly operator: AuthOperator } | null;
  readonly #archive: SimArchive | null;
  readonly #witness: SimStore | null;
  readonly #age: Age | null;
  readonly #clients: SimClient[] = [];
  readonly #watchers: SimWatcher[] = [];
  /** They see what their users may read, and need not see the last write. */
  readonly #userWatchers: SimWatcher[] = [];
  /** Time at which the members agreed again after the last fault. */
  #recoveredMs = 0;

  constructor(options: RunOptions) {
    const { seed, focus, traceSink, durationMs, settings: overrides, limits } = options;
    enableVerify(true);
    const drawn = profileOf(seed, focus);
    const profile: Profile = { ...drawn, durationMs: durationMs ?? drawn.durationMs };
    this.#profile = profile;
    this.#world = new SimWorld(seed, traceSink ?? null, { ...RUN_LIMITS, ...limits });
    const world = this.#world;
    const recorder = this.#recorder;
    world.note(`profile ${JSON.stringify(profile)}`);
    this.#network = new SimNetwork(world);
    this.#network.quality = profile.quality;
    const settings = new RandomSettings(world.random("settings"), profile.settings);
    const { electionTimeoutsMs } = settings.plan;
    world.note(`settings ${JSON.stringify(settings.plan)}`);
    this.#requests = new RandomRequests(world.random("requests"), (rule, message) =>
      recorder.report({ rule, message }),
    );
    this.#maker = new RequestMaker(profile.mix, profile.keys, this.#requests);
    const age = drawAge(world, options.age);
    this.#age = age;
    if (age !== null) {
      const { revision } = age.start;
      recorder.baseRevision = revision;
      Object.assign(this.#maker, { revision, compactRevision: revision });
    }
    // Where no clock drifts, a second is a second.
    const clockDriftMax = profile.faults.drift === undefined ? 0 : CLOCK_DRIFT_MAX;
    this.#leases = new LeaseOracle(world, recorder, {
      clockDriftMax,
      ttlSecondsMax: profile.leaseSecondsMax,
      onGone: (lease) => this.#maker.forget(lease),
    });
    const authOracle = profile.name === USERS ? new AuthOracle(recorder) : null;
    const oracles = new MemberOracles(world, recorder, this.#leases, authOracle);
    this.#oracles = oracles;
    const { size, faults } = profile;
    oracles.ttls.mayHaveSoleVoter =
      size === 1 || "witness" in profile || "membership" in faults || "replace" in faults;
    oracles.ttls.clockDrift = clockDriftMax;
    oracles.ttls.clockErrorMs =
      size === 1 && !("membership" in faults) ? 0 : Math.max(...electionTimeoutsMs);
    const network = this.#network;
    const archive = profile.archive === null ? null : new SimArchive(world, profile.archive);
    this.#archive = archive;
    const witness = profile.witness === undefined ? null : new SimStore(world, profile.witness);
    this.#witness = witness;
    const parts = { world, network, settings, overrides, oracles, recorder, archive, witness, age };
    this.#cluster = new SimCluster(parts, profile.size);
    const cluster = this.#cluster;
    for (const { disk } of cluster.members) disk.syncMsMax = profile.syncMsMax;
    this.#faults = new SimFaults({ world, cluster, network, profile });
    this.#operator = new SimOperator({ world, cluster, recorder });
    this.#auth =
      authOracle === null
        ? null
        : { oracle: authOracle, operator: new AuthOperator(world, cluster) };
  }

  run(): RunResult {
    try {
      this.#play();
    } catch (error) {
      if (!(error instanceof RunawayRun)) throw error;
      this.#recorder.report({ rule: "runaway", message: error.message });
    }
    return this.#result();
  }

  #play(): void {
    this.#begin();
    const { name, durationMs } = this.#profile;
    const recorder = this.#recorder;
    const isBroken = () => recorder.violations.length > 0;
    const parts = { world: this.#world, cluster: this.#cluster, network: this.#network, recorder };
    if (SLOW_FOCUSES.includes(name)) new Slowness(parts).run(name);
    else this.#world.runUntil(durationMs, isBroken);
    if (!isBroken()) this.#settle();
    if (!isBroken()) this.#restartAll();
    if (!isBroken()) this.#judge();
    if (!isBroken() && this.#archive !== null) this.#checkArchive(this.#archive);
  }

  #begin(): void {
    const world = this.#world;
    const cluster = this.#cluster;
    const recorder = this.#recorder;
    const profile = this.#profile;
    cluster.start();
    const maker = this.#maker;
    const leases = this.#leases;
    for (let i = 0; i < profile.clients; i++) {
      const options = {
        thinkMsMean: profile.thinkMsMean,
        timeoutMs: CLIENT_TIMEOUT_MS,
        loyalty: 0.8,
        // The first one may do everything.
        user: i === 0 ? null : this.#user(i),
        // Enabling authentication changes a client's user, and keys belong to a user.
        sendsKeys: i % 2 === 0 && this.#auth === null && this.#requests.hasIdempotencyKeys,
      };
      const client = new SimClient({ world, cluster, recorder, leases, maker }, options, `c${i}`);
      this.#clients.push(client);
      client.start();
    }
    const all = profile.watchers + (this.#auth === null ? 0 : USER_NAMES.length);
    for (let i = 0; i < all; i++) {
      const random = world.random(`watcher kind ${i}`);
      const user = i < profile.watchers ? null : this.#user(i);
      const range = random.chance(0.7)
        ? { key: "k", rangeEnd: "l" }
        : { key: "k00", rangeEnd: "k03" };
      const options = {
        stallMsMax: profile.watcherStallMsMax,
        progress: random.chance(0.6),
        previous: random.chance(0.5),
        leaveChance: 0.02,
        compactRevision: () => maker.compactRevision,
        user,
      };
      const watcher = new SimWatcher({ world, cluster, recorder }, `w${i}`, range, options);
      (user === null ? this.#watchers : this.#userWatchers).push(watcher);
      world.after(300, () => watcher.start(random.chance(0.5) ? 1 : 0));
    }
    world.after(500, () => this.#faults.start());
    this.#lookOn();
    this.#operator.start();
    this.#auth?.operator.start();
  }

  #user(i: number): SimUser | null {
    if (this.#auth === null) return null;
    return new SimUser(this.#world, this.#auth.oracle, USER_NAMES[i % USER_NAMES.length]!);
  }

  #lookOn(): void {
    this.#world.after(LOOK_MS, () => {
      for (const { name, member, process } of this.#cluster.members) {
        // A failing disk ends the member, whoever reads.
        if (member !== null) process.enter(() => this.#oracles.look(name, member));
      }
      this.#lookOn();
    });
  }

  /** No more faults: all members must come to the same state. */
  #settle(): void {
    this.#world.note("settle");
    this.#faults.stop();
    this.#network.heal(GOOD_LINK);
    this.#network.liftBulkLimits();
    if (this.#archive !== null) this.#archive.store.quality = GOOD_STORE;
    if (this.#witness !== null) this.#witness.quality = GOOD_STORE;
    for (const client of this.#clients) client.stop();
    this.#auth?.operator.stop();
    for (const member of this.#cluster.members) {
      member.disk.capacityBytes = member.disk.sizeBytes;
      member.disk.crashAfter = Number.POSITIVE_INFINITY;
      member.disk.stall(0);
      if (member.process.isPaused) member.resume();
      if (!member.isUp) this.#cluster.restartLater(member);
    }
    // What clients still wait for is over by then.
    this.#world.runUntil(this.#world.nowMs + CLIENT_TIMEOUT_MS + 1000, () => this.#isBroken());
    this.#agree("after the faults");
  }

  #isBroken(): boolean {
    return this.#recorder.violations.length > 0;
  }

  #agree(when: string): void {
    const untilMs = this.#world.nowMs + AGREEMENT_MS_MAX;
    const cluster = this.#cluster;
    // Looked at now and then: it costs more than an event.
    let disagreement: string | null = "nothing was looked at";
    while (disagreement !== null && this.#world.nowMs < untilMs && !this.#isBroken()) {
      this.#world.runUntil(this.#world.nowMs + 200, () => this.#isBroken());
      disagreement = cluster.disagreement();
      if (disagreement !== null) this.#faults.repair();
    }
    if (this.#isBroken()) return;
    if (disagreement !== null) {
      const message = `no agreement ${when} in ${AGREEMENT_MS_MAX} ms: ${disagreement}`;
      this.#recorder.report({ rule: "liveness", message });
      return;
    }
    this.#compare(when);
  }

  /** All members hold the same, down to the rows of their databases. */
  #compare(when: string): void {
    const states = new SameState("state");
    const rows = new SameState("rows");
    for (const { name, member, isRetired } of this.#cluster.members) {
      if (member === null || isRetired) continue;
      this.#recorder.report(states.observe(when, name, stateFingerprint(member)));
      this.#recorder.report(rows.observe(when, name, rowsFingerprint(member)));
    }
  }

  /** The power goes everywhere: what comes back is what was there; and every watcher sees the rest. */
  #restartAll(): void {
    const cluster = this.#cluster;
    const random = this.#world.random("restart all");
    for (const member of cluster.members) {
      // A retired machine may return as a new member, so its planned crashes are canceled too.
      Object.assign(member.crashNext, { sweep: false, snapshot: false });
      member.disk.crashAfter = Number.POSITIVE_INFINITY;
      if (member.isRetired) continue;
      member.losePower(random.below(2 ** 31));
      cluster.restartLater(member, random.below(500));
    }
    // Leases that end now are taken for changes: nothing else may differ.
    this.#world.runUntil(this.#world.nowMs + 600, () => this.#isBroken());
    this.#agree("after the power failed everywhere");
    this.#recoveredMs = this.#world.nowMs;
    this.#operator.stop();
    if (!this.#isBroken()) this.#lastWrite();
    if (!this.#isBroken()) this.#awaitExpiries();
    if (!this.#isBroken()) this.#checkService();
    for (const watcher of [...this.#watchers, ...this.#userWatchers]) watcher.stop();
  }

  /** One more write, which every watcher must come to see: so it has seen all before. */
  #lastWrite(): void {
    const world = this.#world;
    const recorder = this.#recorder;
    const request = { kind: "put", key: "k00", value: "the last", lease: 0n } as const;
    const calledMs = world.nowMs;
    let revision = 0;
    const leader = this.#cluster.leader()!;
    let isFull = false;
    const call = new ClientCall((response, error) => {
      isFull = error === errNoSpace && this.#oracles.space.isOutOfSpace(leader);
      if (isFull) return;
      if (error !== null) {
        recorder.report({ rule: "liveness", message: `the last write: ${error.message}` });
        return;
      }
      const output = responseOf(request, response!);
      recorder.record(recorder.newClient(), request, calledMs, {
        kind: "ok",
        output,
        returnTime: world.nowMs,
      });
      revision = "revision" in output ? output.revision : 0;
    });
    leader.process.input(1, () => callMember(leader.services!, request, 0, call as never));
    for (const watcher of this.#watchers) watcher.hurry();
    const isSeen = () => this.#watchers.every((each) => revision > 0 && each.isThrough(revision));
    world.runUntil(world.nowMs + WATCHED_MS_MAX, () => this.#isBroken() || isFull || isSeen());
    if (this.#isBroken() || isFull || isSeen()) return;
    const behind = this.#watchers.filter((each) => !each.isThrough(revision));
    const names = behind.map(({ name, seenRevision }) => `${name} saw ${seenRevision}`).join();
    const message = `the write at ${revision} was not seen in ${WATCHED_MS_MAX} ms: ${names}`;
    recorder.report({ rule: "watch-liveness", message });
  }

  /** Nobody renews any more: all leases end. */
  #awaitExpiries(): void {
    const world = this.#world;
    const expiryMs = EXPIRY_MS_MAX + 2 * Math.max(1000 * this.#profile.leaseSecondsMax, TTL_MS_MAX);
    const leases = () => this.#cluster.leader()?.member?.state.lessor.count() ?? 1;
    world.runUntil(world.nowMs + expiryMs, () => this.#isBroken() || leases() === 0);
    if (this.#isBroken() || leases() === 0) return;
    const message = `${leases()} leases are still there after ${expiryMs} ms`;
    this.#recorder.report({ rule: "lease-late", message });
  }

  #checkService(): void {
    const parts = { world: this.#world, cluster: this.#cluster, recorder: this.#recorder };
    const check = new ServiceCheck(parts);
    new SpaceCheck(parts, check).run();
    if (!this.#isBroken()) check.checkRequests();
    if (!this.#isBroken() && this.#profile.faults.membership !== undefined)
      check.checkMembership(this.#faults.membership);
  }

  #judge(): void {
    const recorder = this.#recorder;
    if (this.#profile.archive?.isSynced)
      replayArchive(this.#archive!.files, recorder, this.#oracles);
    const history = recorder.history();
    const compacted = Math.max(
      ...this.#cluster.members.map(({ member }) => member?.state.store.compactRevision() ?? -1),
    );
    for (const watch of recorder.watches) {
      for (const violation of checkWatch(watch, history, compacted)) recorder.report(violation);
    }
    const found = checkStore(this.#oracles.implied.entries(history), history, {
      stepsMax: STEPS_MAX,
    });
    for (const violation of found) recorder.report(violation);
  }

  /** The archive gets all of it in time, and gives it back. */
  #checkArchive(archive: SimArchive): void {
    const world = this.#world;
    const leader = this.#cluster.leader()!.member!;
    const check = new ArchiveCheck(archive, leader, this.#oracles, this.#recorder.history());
    const untilMs = world.nowMs + ARCHIVED_MS_MAX;
    while (!this.#isBroken() && !check.isWhole() && world.nowMs < untilMs) {
      world.runUntil(world.nowMs + 500);
    }
    const random = world.random("archive check");
    // A new leader needs up to a second to date the entries that it inherited.
    const calm = { fromMs: this.#recoveredMs + 1000, toMs: world.nowMs + 1000 };
    for (const violation of check.run(random, calm)) this.#recorder.report(violation);
  }

  #result(): RunResult {
    const world = this.#world;
    const recorder = this.#recorder;
    let watchResponses = 0;
    for (const { responses } of recorder.watches) watchResponses += responses.length;
    return {
      seed: world.seed,
      profile: this.#profile,
      violations: recorder.violations,
      virtualMs: world.nowMs,
      events: world.eventCount,
      traceHash: world.trace.hash(),
      lastLines: world.trace.last(TRACE_LINES),
      faults: this.#faults.counts,
      ends: this.#cluster.ends,
      requests: recorder.outcomes,
      watchResponses,
      snapshots: this.#network.counts.snapshots,
      claims: [...(this.#witness?.inner.objects.values() ?? [])].filter((bytes) =>
        /"holder":"(?!0")/.test(utf8Text(bytes)),
      ).length,
      crossed: this.#age?.crossed() ?? [],
      compactions: this.#oracles.space.compactionCount,
      checkedDeadlines: this.#oracles.versions.checkedCount,
      judgedKeys: this.#auth?.oracle.judged ?? { read: 0, write: 0 },
      judgedLogins: this.#auth?.oracle.judgedLogins ?? { accepted: 0, refused: 0 },
    };
  }
}
