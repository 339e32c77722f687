/** One seed of programs that share a bucket, with late requests, freezes, kills, wrong clocks and exclusive owners. */
import { verifyTimeline } from "../../../src/archive/index.ts";
import { Bucket, LINK_FAULTS } from "../archive/bucket.ts";
import { between, HOUR_MS, scaled } from "../archive/stage.ts";
import { runOnStage } from "../archive/stage-run.ts";
import { History } from "./history.ts";
import { Program } from "./program.ts";

/** Only "mixed" has exclusive owners. In "calm", programs start, freeze and die, but no other's call may fail. */
export const MODES = ["calm", "faulty", "mixed"];

export function runSharingSeed(options) {
  return runOnStage(options, (stage) => new Operator(stage, options.focus));
}

class Operator {
  #programs = [];
  #watches = new Map();
  #disturbed = new Set();
  #isLoaded = true;

  constructor(stage, focus) {
    this.stage = stage;
    this.random = stage.world.random("operator");
    this.mode = focus ?? this.random.pick([...MODES, "faulty", "mixed"]);
    this.bucket = new Bucket(stage, this.random.pick([0, 10, 25]));
    this.history = new History(stage);
    this.flags = { "archive-retention": this.random.pick([0, 10_000]) };
  }

  async run() {
    const { stage, random, bucket } = this;
    const names = new Set();
    bucket.onCreate = (name) => {
      if (name.includes("/log/") && names.has(name)) stage.count("freed name created again");
      names.add(name);
    };
    for (let count = 2 + random.below(2); count > 0; count--) this.#start();
    for (let count = 0; count < 8; count++) {
      await stage.sleep(between(random, 500, 7000));
      await this.#disturb();
    }
    bucket.heal();
    for (const program of this.#running()) {
      if (program.isShared) program.thaw();
      else program.kill();
    }
    this.#isLoaded = false;
    await stage.sleep(15_000);
    await this.#checkEnd();
  }

  #running() {
    return this.#programs.filter(({ isUp }) => isUp);
  }

  #create(isShared) {
    const name = `${isShared ? "p" : "owner"}${this.#programs.length}`;
    this.stage.announce(isShared ? "start" : "exclusive start", name);
    this.history.hasHadOwner ||= !isShared;
    this.#programs.push(
      new Program(this.stage, this.bucket, name, { isShared, flags: this.flags }),
    );
    return this.#programs.at(-1);
  }

  #start(isShared = true) {
    const { random, history } = this;
    const program = this.#create(isShared);
    if (isShared && random.chance(0.4))
      program.process.jumpWall(between(random, -HOUR_MS, HOUR_MS));
    if (isShared && random.chance(0.3)) this.#watches.set(program, history.watch(program));
    void this.#repeat(program, () => history.read(program));
    if (isShared && random.chance(0.25)) return;
    void this.#repeat(program, () => {
      if (random.chance(0.1)) void history.writeExpiring(program, 1000 + random.below(8000));
      if (random.chance(0.1)) void history.holdLease(program, 3 + random.below(6), random.below(5));
      return history.write(program);
    });
  }

  async #repeat(program, call) {
    const pauseMs = scaled(this.random, 700, 8000);
    while (program.isUp && this.#isLoaded) {
      if (!(await call()) && this.mode === "calm" && !this.#disturbed.has(program))
        this.stage.report("failed-call", program.name);
      await this.stage.sleep(between(this.random, 0, pauseMs));
    }
  }

  async #disturb() {
    const { stage, random, bucket, mode } = this;
    const awake = this.#running().filter(({ process }) => !process.isPaused);
    if (awake.length === 0) return this.#start();
    const program = random.pick(awake);
    const freeze = () => {
      this.#disturbed.add(program);
      program.freeze();
    };
    const faults = [
      () => {
        freeze();
        void stage.sleep(scaled(random, 500, 40_000)).then(() => program.thaw());
      },
      () => {
        this.#disturbed.add(program);
        if (random.chance(0.7)) program.kill();
        else void program.close();
        this.#start();
      },
      () => this.#burst(program),
    ];
    // The program's next object arrives after its name has been used and freed.
    const delayWrite = async () => {
      const delayMs = between(random, 12_000, 30_000);
      bucket.traps.add((process, request) => {
        if (process !== program.process || !/^create .*\/log\//.test(request)) return null;
        freeze();
        void stage.sleep(delayMs + between(random, -1000, 5000)).then(() => program.thaw());
        return { delayMs, outcome: random.pick(["answered", "unanswered"]) };
      });
      void this.history.write(program);
      const other = random.pick(awake);
      await this.#burst(other);
      await stage.sleep(6000);
      await this.#burst(other);
    };
    const disturbLink = () =>
      bucket.disturb(random.pick(LINK_FAULTS), scaled(random, 500, 12_000), program.process);
    if (mode !== "calm") faults.push(disturbLink, disturbLink, delayWrite);
    if (mode === "mixed") faults.push(...Array(2).fill(() => this.#start(false)));
    await random.pick(faults)();
  }

  #burst(program) {
    const write = async () => {
      for (let count = 0; count < 34 && (await this.history.write(program)); count++);
    };
    return this.stage.within(6000, write());
  }

  async #checkEnd() {
    const { stage, history, bucket } = this;
    const use = async (program) => {
      const works = (await history.write(program)) && (await history.read(program));
      if (!works) stage.report("no-progress", `${program.name} fails without any fault`);
    };
    await use(this.#create(true));
    for (const program of this.#running()) {
      await history.read(program);
      await use(program);
    }
    await stage.sleep(2000);
    for (const [{ isUp, name }, isCurrent] of this.#watches) {
      if (isUp && !isCurrent()) stage.report("watch", `${name} lags behind`);
    }
    for (const program of this.#running()) program.kill();
    await stage.sleep(Math.max(0, bucket.lastArrivalMs - stage.nowMs) + 1000);
    for (const timeline of await bucket.files.timelines()) {
      const problems = await verifyTimeline(bucket.files, timeline, () => {});
      // The late takeover of an exclusive instance is reported, as it is without sharing.
      const problem = problems.find((text) => !(history.hasHadOwner && text.includes("conflicts")));
      if (problem !== undefined) stage.report("verify", problem);
    }
    await use(this.#create(false));
  }
}
