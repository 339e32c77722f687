/** Applies the option `history` of `open` to a store's setting `auto-compaction-retention`. */
import { scanDurationMs } from "../../base/duration.ts";
import { warnOnce } from "../index.ts";
import type { Kv } from "../public/index.ts";
import type { OtherPrograms } from "./other-programs.ts";

const MODE = "auto-compaction-mode";
const RETENTION = "auto-compaction-retention";
const HOUR_MS = 3_600_000;
/** The longest duration that a member can parse, about 292 years. */
const HOURS_MAX = 2_562_047;
const CALL = { timeoutMs: 30_000 };

interface Retention {
  readonly text: string;
  /** Infinity if it is unlimited or a number of revisions, which may cover any time. */
  readonly ms: number;
  readonly isPeriodic: boolean;
  /** Whether the requested history is shorter, in a store that has been written to. */
  readonly isShortened: boolean;
}

export class StoreHistory {
  readonly #name: string;
  /** Number of this program's open clients for each value of the option. */
  readonly #clientCounts = new Map<string, number>();
  /** The open clients whose value another program has kept from applying. */
  readonly #refused = new Map<Kv, string>();
  #lastChange: Promise<unknown> = Promise.resolve();

  constructor(name: string) {
    this.#name = name;
  }

  /** The longest history that an open client has asked for. A program that has not asked may rely on all of it. */
  get wantedMs(): number {
    return Math.max(0, ...Array.from(this.#clientCounts.keys(), msOf)) || Number.POSITIVE_INFINITY;
  }

  countClient(history: string | null, change: 1 | -1): void {
    if (history === null) return;
    const count = (this.#clientCounts.get(history) ?? 0) + change;
    if (count === 0) this.#clientCounts.delete(history);
    else this.#clientCounts.set(history, count);
  }

  /** Applies a refused value once the other program has left, as the previous instance does after a deploy. */
  follow(others: OtherPrograms | undefined): void {
    if (others === undefined) return;
    others.onChange = () => {
      for (const [kv, history] of this.#refused) {
        if (msOf(history) !== this.wantedMs || others.wantedMs > this.wantedMs) continue;
        this.apply(kv, history, others).catch(({ message }: Error) => {
          // The next member's connection tries again. This one must not, because each lock also calls `onChange`.
          if (!others.hasMemberExited && this.#refused.delete(kv))
            this.warnOfIgnored(history, message);
        });
      }
    };
    others.onChange();
  }

  forget(kv: Kv): void {
    this.#refused.delete(kv);
  }

  async apply(kv: Kv, history: string, others: OtherPrograms | undefined): Promise<void> {
    // A program may call `open` in every request, so only a change takes the lock.
    if (!this.#shouldChange(kv, await retentionOf(kv, history), history, others)) return;
    const change = (): Promise<void> => this.#change(kv, history, others);
    const changed = this.#lastChange.then(() => others?.exclude(change) ?? change());
    this.#lastChange = changed.catch(() => {});
    await changed;
  }

  warnOfIgnored(history: string, reason: string): void {
    warnOnce(`the history of ${this.#name} was not set to ${history}: ${reason}`);
  }

  async #change(kv: Kv, history: string, others: OtherPrograms | undefined): Promise<void> {
    const before = await retentionOf(kv, history);
    if (!this.#shouldChange(kv, before, history, others)) return;
    const value = msOf(history) < HOURS_MAX * HOUR_MS ? history : `${HOURS_MAX}h`;
    await kv.etcd.settingSet({ name: RETENTION, value }, CALL);
    if (!before.isPeriodic) await kv.etcd.settingSet({ name: MODE, value: "periodic" }, CALL);
    this.forget(kv);
    if (before.isShortened) {
      warnOnce(`the history of ${this.#name} was shortened from ${before.text} to ${history}`);
    }
  }

  #shouldChange(
    kv: Kv,
    current: Retention,
    history: string,
    others: OtherPrograms | undefined,
  ): boolean {
    if (current.isPeriodic && current.ms === msOf(history)) {
      this.forget(kv);
      return false;
    }
    if (!current.isShortened || (others?.wantedMs ?? 0) <= msOf(history)) return true;
    this.#refused.set(kv, history);
    this.warnOfIgnored(
      history,
      'another program has the store open with a longer "history", or without that option. ' +
        "It is set when that program has left",
    );
    return false;
  }
}

function msOf(duration: string): number {
  return Math.min(Number(scanDurationMs(duration)), HOURS_MAX * HOUR_MS);
}

async function retentionOf({ etcd }: Kv, history: string): Promise<Retention> {
  const { settings } = await etcd.settingList({}, CALL);
  const inEffect = (name: string): string => {
    const { value, flag } = settings.find((setting) => setting.name === name)!;
    return value || flag;
  };
  const value = inEffect(RETENTION);
  const isPeriodic = inEffect(MODE) !== "revision";
  const isCount = /^\+?\d+$/.test(value);
  const valueMs = isCount ? Number(value) * HOUR_MS : msOf(value);
  const ms = valueMs > 0 && (isPeriodic || !isCount) ? valueMs : Number.POSITIVE_INFINITY;
  const unit = isPeriodic ? "h" : " revisions";
  const text = valueMs > 0 ? value + (isCount ? unit : "") : "unlimited";
  const isShortened = msOf(history) < ms && (await etcd.status({}, CALL)).header!.revision > 1;
  return { text, ms, isPeriodic, isShortened };
}
