/**
 * Finds the objects that continue a shared log. Neither a free name nor the object under a name proves anything by
 * itself, because a frozen program may create a name again after its object was merged and removed (README.md).
 */
import { equalBytes } from "../../base/bytes.ts";
import { paced } from "../../io/index.ts";
import type { ArchiveFiles, ReadLogObject } from "../format/archive-files.ts";
import { ArchiveProblem, unlessDamaged } from "../format/archive-problem.ts";
import { type Listing, logName, parseListing } from "../format/names.ts";
import { NAME_TRUST_MS } from "../retention/freed-names.ts";
import { timelineOf, wholeBase } from "../timeline/find-moment.ts";
import { logAfter, newestFile, readLog } from "../timeline/log-files.ts";
import { currentInstant, type Instant } from "../timeline/ownership.ts";
import { endAfter, type Position, readNextObject } from "../timeline/timeline-end.ts";
import { ageOf } from "./store-clock.ts";

/** Maximum time between two listings, so that clocks that stood still do not keep a program in the past. */
const LISTING_INTERVAL_MS = 30_000;
const READS_AT_ONCE = 8;
const LISTINGS_MAX = 8;
const BROKEN_CHAINS_MAX = 3;
/** Memory of a decoded object, and of each of its entries and leases, apart from their data. */
const OBJECT_BYTES = 1024;
const ITEM_BYTES = 128;
const NEVER: Instant = { monotonicMs: Number.NEGATIVE_INFINITY, wallMs: 0 };

/** The program cannot continue from its state. */
export class LostPosition extends Error {
  override name = "LostPosition";
  /** Whether the store no longer has what the program has served, so that a new download would hide a loss. */
  readonly isFinal: boolean;
  /** Whether the log certainly lacks that state, so that an object which follows it can never count. */
  readonly isDetached: boolean;

  constructor(message: string, isFinal: boolean = false, isDetached: boolean = false) {
    super(message);
    this.isFinal = isFinal;
    this.isDetached = isDetached;
  }
}

/** An object that this program has sent, and whose outcome is open. */
export interface OwnObject {
  readonly object: ReadLogObject;
  readonly isStored: boolean | undefined;
}

/** Objects that are certainly part of the log, which had no later one at the instant `seen`. */
export interface Continuation {
  readonly objects: readonly ReadLogObject[];
  readonly seen: Instant;
  readonly isListed: boolean;
}

export class LogFollower {
  end: Position;
  /** No object after `end` existed at this instant. */
  seen = NEVER;
  readonly #archive: ArchiveFiles;
  readonly #creator: string | null;
  readonly #backlogBytesMax: number;
  /** The end of the log at the latest listing. */
  #listedEnd: Position;
  #listed = NEVER;
  #anchored = NEVER;
  /** Number of names that the next read tries at once. */
  #window = 1;

  constructor(archive: ArchiveFiles, end: Position, creator: string | null, bytesMax: number) {
    this.#archive = archive;
    this.end = end;
    this.#listedEnd = end;
    this.#creator = creator;
    this.#backlogBytesMax = bytesMax;
  }

  isRecent(): boolean {
    return this.#ageMs(this.seen) < NAME_TRUST_MS;
  }

  /** Throws LostPosition, and the errors of the archive. */
  async read(own: OwnObject | null): Promise<Continuation> {
    const byName = own?.isStored ? null : await this.#readByName(own);
    return byName ?? this.#readByListing(own);
  }

  /** Called once the objects have been applied. */
  advance({ objects, seen, isListed }: Continuation): void {
    if (objects.length > 0) this.end = endAfter(this.end.timeline, objects.at(-1)!);
    this.seen = seen;
    if (!isListed) return;
    this.#listedEnd = this.end;
    this.#listed = seen;
    this.#anchored = seen;
  }

  /** Reads up to the first free name. Returns null if names cannot be trusted. */
  async #readByName(own: OwnObject | null): Promise<Continuation | null> {
    const { end } = this;
    // An exclusive owner removes its objects without a delay.
    if (end.sharing === undefined || this.#ageMs(this.#listed) > LISTING_INTERVAL_MS) return null;
    const chain = new Chain(end, this.#backlogBytesMax);
    let length = Math.max(this.#window, own === null ? 1 : 2);
    for (; this.isRecent(); length = Math.min(READS_AT_ONCE, 2 * length)) {
      const seen = currentInstant(this.#archive.clock);
      const reads = Array.from({ length }, (_, offset) =>
        readNextObject(this.#archive, { ...end, number: chain.last.number + offset }),
      );
      // The next name is also free in a bucket that has lost objects. A new store accepts no write for NAME_TRUST_MS.
      const isAnchored = this.#ageMs(this.#anchored) < NAME_TRUST_MS;
      const [anchor, ...objects] = await Promise.all([isAnchored ? end : this.#at(end), ...reads]);
      if (!isSame(end, anchor) || !this.isRecent()) return null;
      if (!isAnchored) this.#anchored = seen;
      for (const object of objects) {
        if (object === null) {
          const wanted = Math.max(chain.objects.length + 1, this.#window - 1);
          this.#window = Math.min(READS_AT_ONCE, wanted);
          return { objects: chain.objects, seen, isListed: false };
        }
        if (isSame(object, own?.object) || !object.sharing || !chain.add(object)) return null;
      }
    }
    return null;
  }

  async #readByListing(own: OwnObject | null): Promise<Continuation> {
    let chain = new Chain(this.end, this.#backlogBytesMax);
    if (own?.isStored) chain.add(own.object);
    for (let round = 0, brokenCount = 0; round < LISTINGS_MAX; round++) {
      const seen = currentInstant(this.#archive.clock);
      const listing = await this.#list(brokenCount > 0);
      const found = { objects: chain.objects, seen, isListed: true };
      // The last object of a log is never removed, so an object in a freed name always has a later one.
      if ((newestFile(listing)?.last ?? 0) === chain.last.number) return found;
      if (await unlessDamaged(this.#extend(chain, listing))) {
        // A late takeover may be in the place of an exclusive owner's object, which is removed without a delay.
        const isDoubtful = isSame(chain.last, own?.object) || chain.last.takeover !== null;
        if (!isDoubtful && this.#ageMs(seen) < NAME_TRUST_MS) return found;
      } else if (++brokenCount < BROKEN_CHAINS_MAX) {
        chain = new Chain(this.end, this.#backlogBytesMax);
      } else throw new LostPosition("the log does not continue this program's copy of the store");
    }
    throw new ArchiveProblem("the log grows faster than this program can read it");
  }

  /** Returns whether the listing has later objects, all of which continue the chain. */
  async #extend(chain: Chain, listing: Listing): Promise<boolean> {
    const { number } = chain.last;
    for await (const object of this.#objectsAfter(listing, number)) {
      if (!chain.add(object)) return false;
    }
    return chain.last.number > number;
  }

  #objectsAfter(listing: Listing, number: number): AsyncGenerator<ReadLogObject> {
    const files = logAfter(listing, number);
    return readLog(this.#archive, this.end.timeline, files, number, this.#backlogBytesMax);
  }

  /** Lists the rest of the log, and checks that the bucket still has the objects that this program has applied. */
  async #list(needsMerged: boolean): Promise<Listing> {
    const archive = this.#archive;
    const { timeline, number } = this.end;
    const before = Math.max(0, this.#listedEnd.number - 1);
    const anchors = [...new Set([this.#listedEnd, this.end])].filter((each) => each.number > 0);
    const [objects, isSameStore, ...stored] = await Promise.all([
      archive.store.list(`${timeline}/log/`, logName(timeline, before)),
      timelineOf(archive, timeline).then((begun) => (begun?.creator ?? null) === this.#creator),
      ...anchors.map((each) => this.#at(each)),
    ]);
    let listing = await paced(archive.tools, parseListing(objects));
    const doubtful = anchors.filter((anchor, at) => !isSame(anchor, stored[at]));
    const { files, gap } = logAfter(listing, before);
    const isFarBehind = (files.at(-1)?.last ?? 0) - number > READS_AT_ONCE;
    if (needsMerged || isFarBehind || gap !== null || doubtful.length > 0) {
      listing = { ...listing, merged: (await archive.listing(timeline, "merged")).merged };
    }
    if ((logAfter(listing, before).files.at(-1)?.last ?? 0) < number) {
      const { bases } = await archive.listing(timeline, "base");
      const base = await wholeBase(archive, timeline, bases.toReversed());
      const isPruned = (base?.logNumber ?? 0) > before;
      const hasGrown = (newestFile(listing)?.last ?? 0) >= number;
      if (!isPruned || !hasGrown || !isSameStore) throw this.#replaced(!isPruned);
      throw new LostPosition("the bucket no longer has the log since this program's last call");
    }
    for (const anchor of doubtful) {
      const { value } = await this.#objectsAfter(listing, anchor.number - 1).next();
      if (!isSame(anchor, value)) throw this.#replaced(true);
    }
    if (!isSameStore) throw this.#replaced(false);
    return listing;
  }

  #replaced(isDetached: boolean): LostPosition {
    // Before the first listing, nothing was served, and the download may have read an object in a freed name.
    return new LostPosition(replacedStoreText(this.#archive), this.#listed !== NEVER, isDetached);
  }

  #at(position: Position): Promise<ReadLogObject | null> {
    return readNextObject(this.#archive, { ...position, number: position.number - 1 });
  }

  #ageMs(instant: Instant): number {
    return ageOf(this.#archive.clock, instant);
  }
}

export function replacedStoreText({ store }: ArchiveFiles): string {
  return `${store.url} was deleted or replaced while this program had it open; check it, and restart the program`;
}

type Link = Pick<Position, "number" | "digest" | "takeover">;

export function isSame(one: Link, other: Link | null | undefined): boolean {
  return other !== null && other !== undefined && equalBytes(one.digest, other.digest);
}

/** Objects that continue a position. They stay in memory until it is certain that they are part of the log. */
class Chain {
  readonly objects: ReadLogObject[] = [];
  last: Link;
  #freeBytes: number;

  constructor(start: Link, bytesMax: number) {
    this.last = start;
    this.#freeBytes = bytesMax;
  }

  /** Returns false if the object has another predecessor. */
  add(object: ReadLogObject): boolean {
    if (!equalBytes(object.previousDigest, this.last.digest)) return false;
    if (this.#freeBytes < 0) throw new LostPosition("this program is too far behind the log");
    this.#freeBytes -= OBJECT_BYTES + ITEM_BYTES * (object.sharing?.renewals.size ?? 0);
    for (const { data } of object.entries) this.#freeBytes -= ITEM_BYTES + data.length;
    this.objects.push(object);
    this.last = object;
    return true;
  }
}
