/**
 * Demands what --compact-when-full promises from a healthy cluster: overwrites that exceed a quota or a disk never fail
 * or stall, and after live data has filled the store, writes resume by themselves once it is deleted.
 */
import { type EtcdError, errNoSpace } from "../../../src/api/index.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import type { SimMember } from "../members/sim-member.ts";
import type { SimWorld } from "../world/sim-world.ts";
import type { Recorder } from "./recorder.ts";
import type { ServiceCheck } from "./service-check.ts";
import { limitsOf } from "./space-oracle.ts";

const SMALL_QUOTA_BYTES = 1 << 20;
const VALUE_BYTES = { quota: 12_000, disk: 250_000 };
const WRITE_MS_MAX = 5000;
const RESUME_MS_MAX = 10_000;
const RECORD_MS_MAX = 200_000;
const RETRY_MS = 200;
/** Share of the possible runs that also take the longer checks. */
const LONG_CHECK_SHARE = 0.4;

export class SpaceCheck {
  readonly #world: SimWorld;
  readonly #recorder: Recorder;
  readonly #service: ServiceCheck;
  readonly #random: SeededRandom;
  readonly #voters: readonly SimMember[];
  #valueCount = 0;

  constructor({ world, recorder }: { world: SimWorld; recorder: Recorder }, service: ServiceCheck) {
    this.#world = world;
    this.#recorder = recorder;
    this.#service = service;
    this.#random = world.random("space check");
    this.#voters = service.voters();
  }

  run(): void {
    const limits = this.#voters.map(({ member }) => limitsOf(member!));
    if (!limits.every((each) => each.compactsWhenFull)) return;
    const quotaBytes = Math.min(...limits.map((each) => each.quotaBytes));
    const diskBytes = Math.min(...this.#voters.map(({ disk }) => disk.sizeBytes));
    const isLong = this.#random.chance(LONG_CHECK_SHARE);
    if (quotaBytes < SMALL_QUOTA_BYTES) {
      this.#awaitRecords();
      this.#deleteAndResume();
      this.#overwrite("k00", quotaBytes, VALUE_BYTES.quota);
      if (isLong) this.#fill(quotaBytes);
    } else if (isLong && diskBytes < Number.POSITIVE_INFINITY) {
      // The log takes as much again. No watcher records this key.
      this.#overwrite("z", diskBytes * 0.6, VALUE_BYTES.disk);
    }
  }

  /** In half of the runs, only one member gets requests, although the limit may be that of another. */
  #overwrite(key: string, totalBytes: number, valueBytes: number): void {
    const voters = this.#random.chance(0.5) ? this.#voters : [this.#random.pick(this.#voters)];
    for (let at = 0; at < totalBytes / valueBytes + voters.length && !this.#isBroken(); at++) {
      const error = this.#put(voters[at % voters.length]!, key, valueBytes);
      if (error !== null) this.#report("overwrite-failed", error.message);
    }
  }

  #fill(quotaBytes: number): void {
    const voters = this.#voters;
    let error = null;
    for (let at = 0; at < quotaBytes / VALUE_BYTES.quota + voters.length && !error; at++) {
      error = this.#put(voters[at % voters.length]!, `kf${at}`, VALUE_BYTES.quota);
    }
    if (error !== errNoSpace) this.#report("no-quota", `too much live data gives ${error}`);
    // The members that have room must leave the alarm alone meanwhile.
    this.#world.runUntil(this.#world.nowMs + 1000);
    this.#deleteAndResume();
  }

  #deleteAndResume(): void {
    const world = this.#world;
    const all = { kind: "delete-range", key: "k", rangeEnd: "l" } as const;
    this.#service.attempt(this.#random.pick(this.#voters), all);
    const untilMs = world.nowMs + RESUME_MS_MAX;
    for (const member of this.#voters) {
      while (this.#put(member, "k00", VALUE_BYTES.quota) !== null && !this.#isBroken()) {
        if (world.nowMs > untilMs) this.#report("no-resume", `${member.name} rejects all writes`);
        world.runUntil(world.nowMs + RETRY_MS);
      }
    }
  }

  #put(member: SimMember, key: string, valueBytes: number): EtcdError | null {
    const value = `space ${this.#valueCount++}`.padEnd(valueBytes, ".");
    const isPlain = valueBytes === VALUE_BYTES.disk || this.#random.chance(0.5);
    const request = { kind: "put", key, value, lease: 0n, isPlain } as const;
    return this.#service.attempt(member, request, WRITE_MS_MAX);
  }

  /** Idempotency records that take half of a quota cannot give way, so writes may fail until they expire. */
  #awaitRecords(): void {
    const world = this.#world;
    const untilMs = world.nowMs + RECORD_MS_MAX;
    const isCrowded = ({ member }: SimMember): boolean =>
      !member!.state.idempotency.isEmpty() &&
      member!.parts.account.use().otherBytes > limitsOf(member!).quotaBytes / 2;
    while (this.#voters.some(isCrowded) && !this.#isBroken()) {
      if (world.nowMs > untilMs) this.#report("no-resume", "idempotency records never expire");
      this.#put(this.#voters[0]!, "k00", VALUE_BYTES.quota);
      world.runUntil(world.nowMs + 1000);
    }
  }

  #isBroken(): boolean {
    return this.#recorder.violations.length > 0;
  }

  #report(rule: string, message: string): void {
    if (!this.#isBroken()) this.#recorder.report({ rule, message });
  }
}
