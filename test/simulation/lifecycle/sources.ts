/** Chooses what a live restore returns to, and knows the keys that it must yield. */
import { TIME_PRECISION_MS } from "../../../src/archive/timeline/clock-steps.ts";
import type { Site } from "../managed/site.ts";
import type { History, Point } from "./history.ts";
import type { Source } from "./live-restore.ts";

export type SourceKind = "snapshot" | "revision" | "time" | "undo";

const QUIET_MS = TIME_PRECISION_MS + 200;
const ARCHIVING_MS_MAX = 60_000;
const POLL_MS = 250;

export class Sources {
  /** True while clients must not write, so that a time has exactly one state. */
  isQuiet = false;
  readonly #site: Site;
  readonly #history: History;
  readonly #points: Point[] = [];

  constructor(site: Site, history: History) {
    this.#site = site;
    this.#history = history;
  }

  /** Records the state of a settled cluster, and waits until the archive has passed it. */
  async markPoint(): Promise<void> {
    const { stage } = this.#site;
    await this.awaitArchiving();
    this.isQuiet = true;
    await stage.sleep(QUIET_MS);
    const [instance] = this.#site.serving();
    const point = instance && (await this.#history.readPoint(instance));
    await stage.sleep(QUIET_MS);
    this.isQuiet = false;
    await this.awaitArchiving();
    if (point) this.#points.push(point);
  }

  /** Returns null for a snapshot. Without a `kind`, it draws one that is possible. The cluster must be settled. */
  async choose(kind?: SourceKind): Promise<Source | null> {
    if (this.#site.bucket === null) return null;
    const random = this.#site.stage.world.random("sources");
    const { undo } = this.#history;
    const kinds = ["snapshot", "revision", "time", ...(undo === null ? [] : ["undo", "undo"])];
    const chosen = kind ?? random.pick(kinds);
    if (chosen === "snapshot") return null;
    if (chosen === "undo") {
      await this.awaitArchiving();
      return undo;
    }
    while (this.#points.length === 0) await this.markPoint();
    const { revision, wallMs, keys } = random.pick(this.#points);
    return { kind: chosen, moment: chosen === "time" ? { wallMs } : { revision }, keys };
  }

  async awaitArchiving(): Promise<void> {
    const { stage } = this.#site;
    const untilMs = stage.nowMs + ARCHIVING_MS_MAX;
    let key: string | null = null;
    while (key === null || !this.#history.isArchived(key)) {
      if (stage.nowMs > untilMs) return stage.report("stale-archive", `${key} is not archived`);
      const [instance] = this.#site.serving();
      if (key === null && instance !== undefined) key = await this.#history.writeKey(instance);
      await stage.sleep(POLL_MS);
    }
  }
}
