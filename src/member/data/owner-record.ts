/**
 * Keeps a second member out of a data directory whose mounts do not share file locks, such as a folder on a Mac and
 * its bind mount in a container. The owner renews a record in the directory. Another process that gets the lock watches
 * that record, unless it was released or was written through the same mount, where the lock can be trusted.
 *
 * Invariants: nothing is written before the member's own first write, so a rejected start changes no file. A write
 * never follows a pause unless the record has been read since. Only a record of somebody else ends the member.
 */
import { constants, readFileSync, writeFileSync } from "node:fs";
import { OWNER_FILE } from "../../base/member-paths.ts";
import { mountIdentityOf } from "../../io/bun/index.ts";
import type { Clock, Timer } from "../../io/index.ts";
import { StartProblem, sleepBlocking } from "../../server/index.ts";

const RENEW_MS = 500;
const WATCH_MS = 2800;
const POLL_MS = 50;
/** All records have this length, so that each one covers the previous one. */
const RECORD_LENGTH = 64;
/** The owner's random ID, its mount, and the number of renewals. */
const RECORD = /^([\da-f]{16}) ([\da-f]{16}) (\d+|released) *\n$/;
const RELEASED = "released";

export interface OwnerParts {
  readonly dataDirectory: string;
  readonly clock: Clock;
  /** Ends the process without another write. */
  readonly onLost: (error: StartProblem) => never;
  readonly sleep?: (ms: number) => void;
  readonly mountOf?: (directory: string) => string;
}

export class OwnerRecord {
  readonly #parts: OwnerParts;
  readonly #path: string;
  readonly #id = crypto.getRandomValues(new Uint8Array(8)).toHex();
  #mount = "";
  #state: "unlocked" | "locked" | "owned" = "unlocked";
  /** The record that this process has last written or accepted. */
  #known = "";
  #renewals = 0;
  #renewedMs = 0;
  /** The monotonic clock stands still while a machine is suspended. */
  #renewedWallMs = 0;
  /** Time after a renewal for which writes go ahead without another one. */
  #trustMs = 0;
  #timer: Timer | null = null;

  constructor(parts: OwnerParts) {
    this.#parts = parts;
    this.#path = `${parts.dataDirectory}/${OWNER_FILE}`;
  }

  /** Called whenever the database has been locked. Blocks while it watches, and throws if the record has an owner. */
  onLocked(): void {
    const { dataDirectory, clock, sleep = sleepBlocking, mountOf = mountIdentityOf } = this.#parts;
    this.#mount ||= mountOf(`${dataDirectory}/member`);
    const first = this.#read();
    if (this.#state !== "unlocked" && first === this.#known) return;
    if (this.#state === "owned" && first === "") return;
    let latest = first;
    // An owner that is about to stop releases the record, so a change is not reported at once.
    const endMs = clock.monotonicMs() + WATCH_MS;
    while (this.#mayHaveOwner(latest) && clock.monotonicMs() < endMs) {
      sleep(POLL_MS);
      latest = this.#read();
    }
    if (this.#mayHaveOwner(latest) && latest !== first) throw this.#inUse();
    this.#known = latest;
    this.#state = "locked";
    this.#trustMs = 0;
  }

  /** Only reads the clock, except after a pause or when the member is too busy for its timer. */
  beforeWrite(): void {
    if (this.#state === "unlocked") return;
    const { clock } = this.#parts;
    const wallAgeMs = Math.abs(clock.wallMs() - this.#renewedWallMs);
    if (Math.max(clock.monotonicMs() - this.#renewedMs, wallAgeMs) >= this.#trustMs) this.renew();
  }

  /** Reads the record, and writes the next one unless somebody else has written it. */
  renew(): void {
    const { clock, onLost } = this.#parts;
    if (this.#state === "unlocked") return;
    const found = this.#read();
    if (found !== "" && found !== this.#known) {
      if (this.#state === "owned") onLost(this.#lost());
      if (RECORD.exec(found)![2] !== this.#mount) onLost(this.#inUse());
      // Between two steps of this start, the lock has gone to another process, which the next step waits for.
      this.#state = "unlocked";
      return;
    }
    this.#renewedMs = clock.monotonicMs();
    this.#renewedWallMs = clock.wallMs();
    this.#write(String(++this.#renewals));
    this.#state = "owned";
    // Two members may have claimed the directory at the same moment, so the first checks follow closely.
    this.#trustMs = Math.min(2 * this.#trustMs + 1, 2 * RENEW_MS);
    this.#timer?.cancel();
    this.#timer = clock.setTimer(RENEW_MS, () => this.renew());
    this.#timer.unref?.();
  }

  /** Lets the next member start at once, on any mount. This process must not write again. */
  release(): void {
    this.#timer?.cancel();
    if (this.#state === "owned" && this.#read() === this.#known) this.#write(RELEASED);
    this.#state = "unlocked";
  }

  #mayHaveOwner(record: string): boolean {
    const [, , mount, renewals] = RECORD.exec(record) ?? [];
    return mount !== undefined && mount !== this.#mount && renewals !== RELEASED;
  }

  /** Returns "" if there is no valid record. */
  #read(): string {
    try {
      const text = readFileSync(this.#path, "latin1");
      return RECORD.test(text) ? text : "";
    } catch {
      return "";
    }
  }

  #write(renewals: string): void {
    const record = `${`${this.#id} ${this.#mount} ${renewals}`.padEnd(RECORD_LENGTH - 1)}\n`;
    try {
      // The file is not truncated, because a reader would take an empty one for a free directory.
      const flag = constants.O_WRONLY | constants.O_CREAT;
      writeFileSync(this.#path, record, { flag: flag as never, mode: 0o600 });
      this.#known = record;
    } catch {
      // The disk may be full, or the files are being moved. The lock still protects the directory on most mounts.
    }
  }

  #inUse(): StartProblem {
    return new StartProblem(
      `another member is using ${this.#parts.dataDirectory} through a mount that does not share ` +
        "file locks with this one, for example from a container or another machine. " +
        "Stop that member, or connect to it instead",
    );
  }

  #lost(): StartProblem {
    return new StartProblem(
      `${this.#path} was overwritten, either by a member that started while this one was paused, ` +
        "or by a copy of the directory",
    );
  }
}
