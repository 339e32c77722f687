/** Injects the faults of the store, of processes and of clocks, independently of the operator. */
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import type { SimEvent } from "../world/event-heap.ts";
import { type Bucket, LINK_FAULTS } from "./bucket.ts";
import type { Fleet } from "./fleet.ts";
import type { Instance } from "./instance.ts";
import type { Fault, Profile } from "./profile.ts";
import { between, DAY_MS, type Stage, scaled } from "./stage.ts";

const INTERVAL_MS = 7000;
/** Time between two single failed requests, which therefore never hit the same operation. */
const BLIP_INTERVAL_MS = 12_000;

export class Faults {
  readonly #stage: Stage;
  readonly #bucket: Bucket;
  readonly #fleet: Fleet;
  readonly #enabled: readonly Fault[];
  readonly #random: SeededRandom;
  readonly #resumes: SimEvent[] = [];
  #isActive = false;
  /** Changes when the faults stop, which ends the loop that was running. */
  #round = 0;
  #nextBlipMs = 0;

  constructor(stage: Stage, bucket: Bucket, fleet: Fleet, { faults }: Profile) {
    this.#stage = stage;
    this.#bucket = bucket;
    this.#fleet = fleet;
    this.#enabled = faults;
    this.#random = stage.world.random("faults");
  }

  async start(): Promise<void> {
    const round = this.#round;
    this.#isActive = this.#enabled.length > 0;
    if (this.#enabled.includes("late"))
      this.#bucket.strayChance = this.#random.pick([0, 0.03, 0.1, 0.4]);
    while (this.#isActive) {
      await this.#stage.sleep(-INTERVAL_MS * Math.log(1 - this.#random.next()));
      if (round !== this.#round) return;
      const { running } = this.#fleet;
      if (running.length > 0) this.#inject(this.#random.pick(running));
    }
  }

  /** Injects no more faults. Those that are active run their course. */
  stop(): void {
    this.#isActive = false;
    this.#round++;
    this.#bucket.strayChance = 0;
  }

  /** Ends all faults, except for requests that are still on their way. */
  heal(): void {
    this.stop();
    this.#bucket.heal();
    for (const event of this.#resumes.splice(0)) event.isCancelled = true;
    for (const instance of this.#fleet.running) {
      instance.resume();
      instance.setClock(0);
    }
  }

  /** May aim a fault at one of the next requests of an instance that starts or stops. */
  aimAt(instance: Instance): void {
    if (!this.#isActive || this.#random.chance(0.4)) return;
    this.#inject(instance);
  }

  /** May hold up a takeover between its read of the log and its first write, while the log moves on. */
  delayTakeover({ process }: Instance): void {
    if (!this.#isActive || !this.#enabled.includes("late") || this.#random.chance(0.5)) return;
    const delayMs = between(this.#random, 4000, 9000);
    this.#bucket.traps.add((sender, request) => {
      if (sender !== process || !/^create \S+\/takeover\//.test(request)) return null;
      this.#bucket.disturb("stalled", delayMs, process);
      return { delayMs, outcome: "answered" };
    });
  }

  #inject(instance: Instance): void {
    const random = this.#random;
    const bucket = this.#bucket;
    const durationMs = scaled(random, 1000, 20_000);
    const answered = { delayMs: 0, outcome: "answered" } as const;
    switch (random.pick(this.#enabled)) {
      case "outage":
        this.#onRequest(instance, () => {
          const process = random.chance(0.5) ? instance.process : null;
          bucket.disturb(random.pick(LINK_FAULTS), durationMs, process);
          return null;
        });
        return;
      case "late":
        this.#onRequest(instance, () => {
          this.#stage.trouble(2000);
          // The retries must be late too, or one of them would take the place of this request.
          if (random.chance(0.5)) bucket.disturb("stalled", durationMs, instance.process);
          else if (random.chance(0.4)) this.#stage.world.after(1, () => instance.kill());
          else return bucket.late();
          return bucket.late();
        });
        return;
      case "pause":
        if (random.chance(0.4)) this.#pause(instance, durationMs);
        else {
          this.#onRequest(instance, () => {
            this.#pause(instance, durationMs);
            return answered;
          });
        }
        return;
      case "clock":
        this.#jumpClock(instance, durationMs);
        return;
      case "blip":
        this.#onRequest(instance, () => {
          if (this.#stage.nowMs < this.#nextBlipMs) return answered;
          this.#nextBlipMs = this.#stage.nowMs + BLIP_INTERVAL_MS;
          this.#stage.announce("single failed request");
          return {
            delayMs: 0,
            outcome: random.pick(["rejected", "dropped", "unanswered"] as const),
          };
        });
    }
  }

  /** Calls `fire` when the instance sends one of its next requests, most often one that changes the store. */
  #onRequest(instance: Instance, fire: () => ReturnType<Bucket["late"]> | null): void {
    const random = this.#random;
    const pattern = random.pick([/^/, /^create/, /^create \S+\/log\//, /^create|^remove/]);
    let skipped = random.below(pattern.test("list") ? 20 : 3);
    const trap: Parameters<Bucket["traps"]["add"]>[0] = (process, request) => {
      if (process !== instance.process || !pattern.test(request) || skipped-- > 0) return null;
      this.#bucket.traps.delete(trap);
      return fire();
    };
    this.#bucket.traps.add(trap);
  }

  #pause(instance: Instance, durationMs: number): void {
    if (instance.process.isPaused) return;
    // A machine that sleeps stops its monotonic clock. Only the wall clock tells, if it is right.
    const isSuspend = !this.#enabled.includes("clock") && this.#random.chance(0.3);
    const details = `${instance.name}, ${Math.round(durationMs)} ms`;
    this.#stage.announce(isSuspend ? "suspend" : "pause", details);
    this.#stage.trouble(durationMs);
    instance.pause();
    // The current turn may still set timers, which would never fire on a clock that stands still.
    if (isSuspend) this.#stage.world.after(0, () => instance.process.drift(0));
    this.#resumes.push(this.#stage.world.after(durationMs, () => instance.resume()));
  }

  #jumpClock(instance: Instance, durationMs: number): void {
    const random = this.#random;
    if (instance.clockOffsetMs !== 0) return;
    const sizeMs = random.pick([between(random, 2000, 30_000), scaled(random, 3e4, 400 * DAY_MS)]);
    const offsetMs = Math.round(random.chance(0.5) ? sizeMs : -sizeMs);
    this.#stage.announce("clock jump", `${instance.name}, ${offsetMs} ms`);
    instance.setClock(offsetMs);
    this.#stage.world.after(durationMs, () => {
      if (!instance.isUp || instance.clockOffsetMs !== offsetMs) return;
      this.#stage.world.note(`the clock of ${instance.name} is corrected`);
      instance.setClock(0);
    });
  }
}
