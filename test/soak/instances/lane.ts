/** The instances of one archive. It injects one fault after the other, and measures the time until a write succeeds. */
import { mkdirSync } from "node:fs";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { Instance } from "./instance.ts";
import type { Load, Totals } from "./load.ts";

const INSTANCES_MAX = 3;
const POLL_MS = 50;
/** Time after which a lane gives up. */
const OUTAGE_MS_MAX = 120_000;
/** Time in which a surviving instance must serve, by what has happened to the other one. */
const LIMITS_MS = { "clean stop": 5000, death: 60_000, "long freeze": 60_000 } as const;
type Loss = keyof typeof LIMITS_MS;

export interface Results extends Totals {
  /** For each kind of fault, the times until the next acknowledged write. */
  readonly outagesMs: Map<string, number[]>;
}

export class Lane {
  readonly #name: string;
  readonly #directory: string;
  readonly #random: SeededRandom;
  readonly #results: Results;
  readonly #load: Load;
  readonly #instances: Instance[] = [];

  constructor(name: string, root: string, random: SeededRandom, load: Load, results: Results) {
    this.#name = name;
    this.#directory = `${root}/${name}`;
    this.#random = random;
    this.#load = load;
    this.#results = results;
    mkdirSync(this.#directory);
  }

  /** Injects faults for as long as `takeFault` returns true. Throws if no instance serves any more. */
  async run(takeFault: () => boolean): Promise<void> {
    await this.#start();
    await this.#awaitWrite();
    while (takeFault()) {
      await this.#inject();
      await Bun.sleep(this.#random.below(1500));
      await this.#load.read(this.#owner);
    }
    do await this.#awaitWrite();
    while (!(await this.#load.read(this.#owner)));
  }

  killAll(): void {
    for (const instance of this.#running) void this.#end(instance, "SIGKILL");
  }

  get #running(): Instance[] {
    return this.#instances.filter(({ isUp, isEnding }) => isUp && !isEnding);
  }

  /** The instance that has served most recently. */
  get #owner(): Instance {
    return this.#running.reduce((one, other) => (other.servedMs > one.servedMs ? other : one));
  }

  async #inject(): Promise<void> {
    const random = this.#random;
    const running = this.#running;
    const target = random.chance(0.7) ? this.#owner : random.pick(running);
    const draw = random.below(100);
    if (draw < 35 && running.length < INSTANCES_MAX) return this.#addInstance();
    if (draw < 65) return this.#freeze(target, running.length > 1 && random.chance(0.1));
    return this.#remove(target, draw < 88 ? "SIGTERM" : "SIGKILL");
  }

  async #addInstance(): Promise<void> {
    const startMs = Date.now();
    const instance = await this.#start();
    // Some instances leave again during their start or their takeover.
    if (this.#random.chance(0.2)) {
      await Bun.sleep(this.#random.below(4000));
      return this.#remove(instance, "SIGTERM");
    }
    await this.#until(() => instance.hasResponded);
    this.#record("extra instance", (await this.#awaitWrite()) - startMs);
  }

  /** A long freeze lasts until another instance serves. */
  async #freeze(instance: Instance, isLong: boolean): Promise<void> {
    instance.process.signal("SIGSTOP");
    if (isLong) await this.#measure("long freeze");
    else await Bun.sleep(this.#random.below(8000));
    instance.process.signal("SIGCONT");
    const resumedMs = Date.now();
    if (!isLong) this.#record("end of a freeze", (await this.#awaitWrite()) - resumedMs);
  }

  async #remove(instance: Instance, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    const suffix = instance === this.#owner ? " of the owner" : " of a standby or a newcomer";
    await this.#end(instance, signal);
    // SIGTERM ends a process at once until it has opened its member.
    const loss = /received signal.*closed etcd server/s.test(instance.log())
      ? "clean stop"
      : "death";
    if (this.#running.length > 0) return this.#measure(loss, suffix);
    const startMs = Date.now();
    await this.#start();
    this.#record(`${loss}, then a new instance`, (await this.#awaitWrite()) - startMs);
  }

  async #measure(loss: Loss, suffix = ""): Promise<void> {
    const fromMs = Date.now();
    const outageMs = (await this.#awaitWrite()) - fromMs;
    this.#record(loss + suffix, outageMs);
    if (outageMs > LIMITS_MS[loss]) this.#report(`served ${outageMs} ms after a ${loss}${suffix}`);
  }

  async #start(): Promise<Instance> {
    const name = `${this.#name}-${this.#instances.length + 1}`;
    const instance = await Instance.start(this.#directory, name);
    this.#instances.push(instance);
    void this.#load.run(instance);
    void instance.process.exited.then((code) => {
      if (!instance.isEnding || code === 1) this.#report(`saw ${name} exit with status ${code}`);
    });
    return instance;
  }

  async #end(instance: Instance, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    instance.isEnding = true;
    instance.process.signal(signal);
    await this.#until(() => !instance.isUp);
  }

  /** Waits until a write that is sent from now on has been acknowledged, and returns the time. */
  async #awaitWrite(): Promise<number> {
    const fromMs = Date.now();
    await this.#until(() => this.#running.some(({ servedMs }) => servedMs >= fromMs));
    return Date.now();
  }

  async #until(isDone: () => boolean): Promise<void> {
    const untilMs = Date.now() + OUTAGE_MS_MAX;
    while (!isDone()) {
      if (Date.now() > untilMs) throw new Error(`${this.#name} has made no progress`);
      await Bun.sleep(POLL_MS);
    }
  }

  #record(kind: string, outageMs: number): void {
    const { outagesMs } = this.#results;
    outagesMs.set(kind, [...(outagesMs.get(kind) ?? []), outageMs]);
  }

  #report(text: string): void {
    this.#results.report(`${this.#name} ${text}`);
  }
}
