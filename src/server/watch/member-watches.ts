/**
 * Serves the Watch calls. Each call is a session (watch-session.ts) with a set of watchers in the
 * hub. All sessions share one encoder, and the hub does its work for them in the background.
 */
import {
  errStopped,
  type RequestStream,
  type StreamCall,
  type WatchRequest,
  type WatchResponseInit,
  type WatchService,
} from "../../api/index.ts";
import { assert } from "../../base/assert.ts";
import type { WatchStatistics } from "../../mvcc/watch/index.ts";
import { SharedTask } from "./shared-task.ts";
import {
  CANCELED_AT_ONCE_MAX,
  HISTORY_PIN_MS_MAX,
  type WatchServiceParts,
} from "./watch-limits.ts";
import { WatchResponseEncoder } from "./watch-response-encoder.ts";
import { WatchSession } from "./watch-session.ts";
import type { WatchStreamUse } from "./watch-stream-use.ts";

export interface WatchServiceStatistics extends WatchStatistics {
  /**
   * Events sent to streams that still hold unsent bytes (etcd_debugging_mvcc_pending_events_total).
   */
  readonly pendingEvents: number;
}

export class MemberWatches implements WatchService {
  readonly #parts: WatchServiceParts;
  readonly #encoder: WatchResponseEncoder;
  readonly #task: SharedTask;
  readonly #sessions = new Set<WatchSession>();
  #stopped = false;
  #compactRevision = 0;

  constructor(parts: WatchServiceParts) {
    assert(parts.limits.streamQueueBytesMax > 0, "streams need room for a response");
    this.#parts = parts;
    this.#encoder = new WatchResponseEncoder((revision) => parts.headers.header(revision));
    this.#task = new SharedTask(parts.background);
    const pump = () => parts.hub.pump();
    parts.hub.onWork(() => parts.background.add(pump));
    parts.hub.onGap((compactRevision) => this.#cancelBelow(compactRevision));
    parts.hub.limitPins((expire) => parts.clock.setTimer(HISTORY_PIN_MS_MAX, expire));
  }

  watch(requests: RequestStream<WatchRequest>, call: StreamCall<WatchResponseInit>): void {
    if (this.#stopped) {
      call.fail(errStopped);
      return;
    }
    const session = new WatchSession(this.#parts, this.#encoder, this.#task, requests, call, () =>
      this.#sessions.delete(session),
    );
    this.#sessions.add(session);
    session.start();
  }

  /** Reports progress at each compaction, so that an idle watcher can resume from a revision that still exists. */
  onApplied(): void {
    const { compactRevision } = this.#parts.hub;
    if (compactRevision <= this.#compactRevision) return;
    this.#compactRevision = compactRevision;
    for (const session of this.#sessions) session.onCompaction();
    this.#task.runNow();
  }

  /**
   * Ends watchers whose users have lost their permission. `changed` names the users with fewer
   * permissions, or is null for everybody.
   */
  review(changed: ReadonlySet<string> | null): void {
    for (const session of this.#sessions) session.review(changed);
    this.#task.runNow();
  }

  /**
   * Ends every stream with Unavailable, so that clients resume on another member. After Canceled
   * they would end their watches.
   */
  stop(): void {
    this.#stopped = true;
    for (const session of [...this.#sessions]) session.fail(errStopped);
  }

  /** Returns the streams with the most waiting data first, then those that received the most. */
  heaviestStreams(countMax: number): WatchStreamUse[] {
    const heaviest: WatchSession[] = [];
    for (const session of this.#sessions) {
      let at = heaviest.length;
      while (at > 0 && session.isHeavierThan(heaviest[at - 1]!)) at--;
      if (at === countMax) continue;
      heaviest.splice(at, 0, session);
      if (heaviest.length > countMax) heaviest.pop();
    }
    return heaviest.map((session): WatchStreamUse => session.use());
  }

  statistics(): WatchServiceStatistics {
    let pendingEvents = 0;
    for (const session of this.#sessions) pendingEvents += session.pendingEvents();
    return { ...this.#parts.hub.statistics(), pendingEvents };
  }

  /**
   * Ends every watch within this turn, so that no client sees the revision after a restore while a watch still
   * vouches for its cache. Canceling a stream's only watcher costs no more than ending the stream.
   */
  #cancelBelow(compactRevision: number): void {
    let left = CANCELED_AT_ONCE_MAX;
    for (const session of this.#sessions) {
      left -= session.cancelBelow(compactRevision, Math.max(1, left));
    }
  }
}
