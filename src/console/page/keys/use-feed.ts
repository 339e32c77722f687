/** Collects the changes below a prefix. The latest feed outlives its view, and continues where it was. */
import { useLayoutEffect, useState } from "hono/jsx/dom";
import { bytesOfJson, exactText, type KeyName } from "../state/key-name.ts";
import { useMay } from "../state/permissions.ts";
import { denial, type Problem } from "../state/requests.ts";
import { useSession } from "../state/session.ts";
import { type Freshness, freshnessAfter } from "../state/use-data.ts";
import { type Change, changesBelow, type WatchPosition } from "../state/watch.ts";
import { holdWatchSlot, WATCHES_MAX } from "../state/watch-slots.ts";
import { visibleLine } from "../text/visible.ts";
import { isSecretName } from "./value-of.ts";

export const FEED_ROWS_MAX = 5000;
const BEGIN_CHARACTERS = 120;
const AWAY = "The watch resumes automatically from the last change it received.";
const DISPLACED = `Without HTTP/2, a browser has connections for ${WATCHES_MAX} watches, and newer tabs use them.`;

export interface FeedRow {
  readonly time: number;
  /** Null for a gap. */
  readonly change: Omit<Change, "value"> | null;
  /** Beginning of the value. */
  readonly begin: string;
}

interface Feed extends WatchPosition {
  readonly prefix: KeyName;
  /** The latest row is first. */
  rows: readonly FeedRow[];
  /** Number of older rows that were dropped. */
  dropped: number;
}

let feed: Feed | null = null;

/** `freshness` is null until the watch has begun or failed. */
export function useFeed(prefix: KeyName): Feed & { freshness: Freshness | null; retry(): void } {
  if (feed?.prefix !== prefix) feed = { prefix, seen: "", seenMs: 0, rows: [], dropped: 0 };
  const own = feed;
  const [freshness, setFreshness] = useState<Freshness | null>(null);
  const [attempts, setAttempts] = useState(0);
  const mayRead = useMay()("read", prefix, true);
  const isOpen = useSession().state === "open";
  useLayoutEffect(() => {
    const end = new AbortController();
    const watch = async (): Promise<void> => {
      if (!mayRead) throw denial();
      holdWatchSlot(end.signal, () => {
        end.abort();
        setFreshness({ state: "ended", reason: DISPLACED });
      });
      for await (const changes of changesBelow(prefix, own, end.signal)) {
        if (end.signal.aborted) return;
        if (changes !== "away") add(own, changes);
        const isAway = typeof changes === "string";
        setFreshness(isAway ? { state: "interrupted", reason: AWAY } : { state: "current" });
      }
    };
    watch()
      .catch((error: Problem) => end.signal.aborted || setFreshness(freshnessAfter(error)))
      .finally(() => end.abort());
    return () => end.abort();
  }, [prefix, mayRead, isOpen, attempts]);
  return { ...own, freshness, retry: () => setAttempts(attempts + 1) };
}

function add(feed: Feed, changes: readonly Change[] | "gap"): void {
  const time = Date.now();
  const rowOf = ({ value, ...change }: Change): FeedRow => ({
    time,
    change,
    begin: beginOf(change.key, value),
  });
  const added = changes === "gap" ? [{ time, change: null, begin: "" }] : changes.map(rowOf);
  const rows = [...added.reverse(), ...feed.rows];
  feed.dropped += rows.splice(FEED_ROWS_MAX).length;
  feed.rows = rows;
}

function beginOf(key: KeyName, value: Change["value"]): string {
  if (value === undefined || isSecretName(key)) return "";
  const text = typeof value === "string" ? value : exactText(bytesOfJson(value));
  if (text === null || text.startsWith("k8s\0")) return "";
  // A slice would keep the whole value in memory, so the characters are copied.
  return visibleLine([...text.slice(0, BEGIN_CHARACTERS)].join(""));
}
