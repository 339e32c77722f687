/** Sends membership commands at the same time, and judges each proposed change by which members are really down. */
import { utf8 } from "../../../src/base/bytes.ts";
import { decodeMembershipEntry } from "../../../src/state/machine/index.ts";
import { ClientCall } from "../clients/client-call.ts";
import { MembershipChanges } from "../clients/membership-changes.ts";
import { sendRequest } from "../clients/wire.ts";
import { QuietCluster } from "./quiet-cluster.ts";

/** The called member only counts connections that are five seconds old. */
const SETTLE_MS = 6000;
const CRASHES = ["kill", "losePower", "pause"];
/** Time in which a response of a crashed member can still arrive. */
const FLIGHT_MS = 50;
const PUT = { key: utf8("k") };

const isQuorum = (voters, isUp) => voters.filter(isUp).length > voters.length / 2;

export class MembershipRace {
  readonly quiet: QuietCluster;
  /** When each member that is still down crashed. */
  readonly #crashedMs = new Map();
  /** When each change was first requested, by its kind and its member's URL or ID. */
  readonly #requestedMs = new Map();
  #urlCount = 0;
  #hasGrownFromOne = false;

  constructor(size, seed = 1, overrides = {}) {
    const timing = { electionTimeoutMs: 1000, heartbeatIntervalMs: 100 };
    this.quiet = new QuietCluster(
      size,
      { ...timing, strictReconfigCheck: true, ...overrides },
      seed,
    );
    this.quiet.start();
    this.quiet.rest(SETTLE_MS);
  }

  get leader() {
    return this.quiet.cluster.leader();
  }

  get voters() {
    const { voters } = this.leader.member.node.raft.configuration;
    return this.quiet.cluster.members.filter(({ memberId }) => voters.includes(memberId));
  }

  get followers() {
    return this.voters.filter((member) => member !== this.leader);
  }

  run(): void {
    const { world, cluster } = this.quiet;
    const random = world.random("race");
    const learner = random.chance(0.7) ? this.startLearner() : null;
    const pick = () => cluster.members[random.below(cluster.members.length)];
    const commands = [
      (via) => this.add(via),
      (via) => this.remove(via, pick()),
      (via) => this.remove(via, this.leader ?? via),
      (via) => this.promote(via, learner ?? via),
      (via) => this.transfer(this.leader ?? via, pick()),
    ];
    this.checkProposals();
    // Without a later crash, nothing but the commands can cost the quorum.
    const hasLateCrash = random.chance(0.5);
    const drawCrash = () => [pick(), CRASHES[random.below(CRASHES.length)]];
    const hadQuorum = this.crash(...Array.from({ length: random.below(3) }, drawCrash));
    this.quiet.rest(FLIGHT_MS + random.below(random.chance(0.7) ? 100 : 3000));
    const spreadMs = random.chance(0.5) ? 1 : 1500;
    for (let count = 2 + random.below(4); count > 0; count--)
      world.after(random.below(spreadMs), () => commands[random.below(commands.length)](pick()));
    if (hasLateCrash) world.after(random.below(spreadMs + 300), () => this.#crash(...drawCrash()));
    this.#rest(10_000);
    if (this.#hasGrownFromOne) return;
    if (hadQuorum && !hasLateCrash) this.#demandWrite("beside the crashed members");
    this.recover();
    this.#demandWrite("after all members have returned");
  }

  /** Takes pairs of a member and a kind of crash, and returns whether a quorum of the voters is left. */
  crash(...crashes): boolean {
    // With --auto-promote, a member that joined as a learner may be a voter by now.
    const { voters } = this;
    for (const [member, kind] of crashes) this.#crash(member, kind);
    return isQuorum(voters, (member) => !this.#crashedMs.has(member));
  }

  /** Brings the crashed members back. They count again, because a learner may now promote itself. */
  recover(): void {
    for (const member of this.#crashedMs.keys()) {
      if (member.isUp) member.resume();
      else member.start();
      // A member that was removed meanwhile exits when it returns.
      member.isRetired = true;
    }
    this.#crashedMs.clear();
    this.#rest(SETTLE_MS);
  }

  /** Reports each change that a running member proposes from now on, if it costs the quorum. */
  checkProposals(): void {
    for (const { member } of this.quiet.cluster.members) this.#checkProposals(member.node.raft);
  }

  startLearner() {
    const { world, cluster } = this.quiet;
    const learner = cluster.addMachine({ kind: "new", initialCluster: "" });
    const request = { peerURLs: [learner.peerUrl], isLearner: true };
    const [error] = this.errorsOf(this.#send(this.leader, "MemberAdd", request));
    if (error !== null) throw error;
    new MembershipChanges(world, cluster).begin(learner);
    this.quiet.until("the learner is ready", () => learner.isReady);
    this.quiet.rest(1000);
    return learner;
  }

  /** Adds a voter that never starts. */
  add(via) {
    const url = `http://absent${++this.#urlCount}.test:2380`;
    return this.#change(via, `add-voter ${url}`, "MemberAdd", { peerURLs: [url] });
  }

  remove(via, { memberId: ID }) {
    return this.#change(via, `remove ${ID}`, "MemberRemove", { ID });
  }

  promote(via, { memberId: ID }) {
    return this.#change(via, `promote ${ID}`, "MemberPromote", { ID });
  }

  transfer(via, { memberId: targetID }) {
    return this.#send(via, "MoveLeader", { targetID });
  }

  /** Waits for the calls to end, and returns the error of each, or null. */
  errorsOf(...calls) {
    this.quiet.until("the calls end", () => calls.every(({ error }) => error !== undefined));
    return calls.map(({ error }) => error);
  }

  write(via = this.leader) {
    return this.errorsOf(this.#send(via, "Put", PUT))[0];
  }

  /** Returns the longest time between two successful writes during a command, and for a second after it. */
  longestPauseMs(via, command): number {
    const { world } = this.quiet;
    const call = command();
    let [longestMs, lastMs, endMs] = [0, world.nowMs, Infinity];
    while (world.nowMs < endMs) {
      const error = this.write(via);
      longestMs = Math.max(longestMs, world.nowMs - lastMs);
      if (error === null) lastMs = world.nowMs;
      if (call.error !== undefined) endMs = Math.min(endMs, world.nowMs + 1000);
      this.quiet.rest(50);
    }
    return longestMs;
  }

  #rest(ms): void {
    const { world } = this.quiet;
    const endMs = world.nowMs + ms;
    this.quiet.until("time passes", () => world.nowMs >= endMs, ms + 1000);
  }

  #demandWrite(when): void {
    const running = this.quiet.cluster.members.filter(({ isRunning }) => isRunning);
    const leader = running.find(({ member }) => member?.node.isLeader());
    const error = leader === undefined ? "nobody leads" : this.write(leader);
    if (error !== null) throw new Error(`lost-quorum: no write succeeds ${when}: ${error}`);
  }

  #crash(member, kind): void {
    if (this.#crashedMs.has(member) || !member.isUp) return;
    this.#crashedMs.set(member, this.quiet.world.nowMs);
    member[kind](1);
  }

  /** A member that never started, or that crashed before the request was sent, cannot have responded. */
  #checkProposals(raft): void {
    const { cluster, recorder } = this.quiet;
    const propose = raft.proposeMembershipChange.bind(raft);
    raft.proposeMembershipChange = (proposal, data) => {
      const before = raft.configuration.voters;
      const result = propose(proposal, data);
      if (typeof result !== "number") return result;
      const { change, member } = decodeMembershipEntry(data);
      const name = `${change} ${member.peerUrls[0] ?? member.id}`;
      const sinceMs = this.#requestedMs.get(name) - FLIGHT_MS;
      const isUp = (id) =>
        cluster.members.some(
          (each) => each.memberId === id && !(this.#crashedMs.get(each) <= sinceMs),
        );
      const after = before.filter((id) => id !== member.id);
      if (change !== "remove") after.push(member.id);
      if (before.length === 1 && change === "add-voter") this.#hasGrownFromOne = true;
      else if (isQuorum(before, isUp) && !isQuorum(after, isUp))
        recorder.report({ rule: "lost-quorum", message: `the leader proposed to ${name}` });
      return result;
    };
  }

  #change(via, name, method, fields) {
    if (!this.#requestedMs.has(name)) this.#requestedMs.set(name, this.quiet.world.nowMs);
    return this.#send(via, method, fields);
  }

  #send(via, method, fields) {
    const outcome = {};
    const call = new ClientCall((_, error) => Object.assign(outcome, { error }));
    if (via.isRunning)
      via.process.input(0, () => sendRequest(via.member.api, method, fields, call));
    return outcome;
  }
}
