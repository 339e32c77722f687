/** The faults of one machine's disk. They affect the database, and the copies that are going to replace it. */
import { equalBytes, utf8 } from "../../../src/base/bytes.ts";
import { memberPaths } from "../../../src/base/member-paths.ts";
import { type Disk, DiskError, type DiskFile } from "../../../src/io/index.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { type Stage, scaled } from "../archive/stage.ts";
import type { Instance } from "../managed/instance.ts";
import { DATA_DIRECTORY } from "../members/supervised-member.ts";

export const PATHS = memberPaths(DATA_DIRECTORY, "");
export const FAULT_KINDS = [
  "flipped-bit",
  "lost-write",
  "misdirected-write",
  "read-error",
] as const;
export type FaultKind = (typeof FAULT_KINDS)[number];

export const PAGE_BYTES = 4096;
/** A page that begins with these bytes cannot be read. The fault thus follows its file, and ends with the next write. */
const BAD_SECTOR = utf8("unreadable sector");
const CACHED_MS_MAX = 2000;
/** Time after which a member that has not completed its commit is assumed to have abandoned it. */
const COMMIT_MS_MAX = 2000;
const META_BYTES = 2 * PAGE_BYTES;

interface Patch {
  readonly position: number;
  readonly bytes: Uint8Array;
}

/** A faulty write of one page, which the operating system's cache still hides. */
interface HiddenFault {
  readonly kind: FaultKind;
  readonly written: Patch;
  readonly patches: readonly Patch[];
}

export class BadDisk {
  /** Called when a fault has changed the database file. */
  onDamage: (kind: FaultKind) => void = () => {};
  readonly #stage: Stage;
  readonly #name: string;
  readonly #random: SeededRandom;
  readonly #hidden = new Set<HiddenFault>();
  #kinds: readonly FaultKind[] = [];
  /** Probability that an operation on a page is faulty. */
  #rate = 0;
  #faultsLeft = 0;
  /** Whether the process has written pages of the database for which it has not yet written a meta page. */
  #isCommitting = false;
  /** Set if a fault has occurred during the current commit, and resolved when that commit ends. */
  #faultyCommit: PromiseWithResolvers<void> | null = null;
  /** Opens a file without any fault. */
  #open: Disk["open"] | null = null;

  constructor(stage: Stage, name: string) {
    this.#stage = stage;
    this.#name = name;
    this.#random = stage.world.random(`bad disk ${name}`);
  }

  /** Called with each process of the machine before it starts. */
  attach(instance: Instance): void {
    const { disk } = instance;
    const open = disk.open.bind(disk);
    this.#open = open;
    this.#endCommit();
    // A reboot empties the cache.
    if (this.#random.chance(0.5)) this.#dropCache();
    disk.open = (path, options) => {
      const file = open(path, options);
      if (instance.latest.isUp && roleOf(path) !== null) this.#wrap(file);
      return file;
    };
  }

  /** Makes up to `count` of the next operations faulty. */
  begin(kinds: readonly FaultKind[], count: number, rate = scaled(this.#random, 0.01, 0.3)): void {
    this.#kinds = kinds;
    this.#faultsLeft = count;
    this.#rate = rate;
  }

  /**
   * No further fault occurs, but the damage remains. Resolves once all of it has taken effect, because a file
   * looks intact for as long as no meta page refers to the corrupt pages of a commit.
   */
  async end(): Promise<void> {
    this.#faultsLeft = 0;
    this.#dropCache();
    if (this.#faultyCommit !== null)
      await this.#stage.within(COMMIT_MS_MAX, this.#faultyCommit.promise);
  }

  /** Damages pages of the database that nobody is writing. A write cannot get lost that way. */
  decay(kind: FaultKind, count: number): void {
    if (kind !== "flipped-bit" && kind !== "read-error") return;
    this.#withDatabase((file) => {
      const pageCount = Math.floor(file.sizeBytes() / PAGE_BYTES);
      for (let left = pageCount > 0 ? count : 0; left > 0; left--) {
        const position = this.#random.below(pageCount) * PAGE_BYTES;
        const bytes = read(file, position, PAGE_BYTES);
        this.#announce(kind, "database at rest", position);
        apply(file, this.#patchesOf(kind, { position, bytes }, bytes, file));
      }
      this.#noteDamage(kind);
    });
  }

  #noteDamage(kind: FaultKind): void {
    if (this.#isCommitting) this.#faultyCommit ??= Promise.withResolvers();
    this.onDamage(kind);
  }

  #noteWrite(position: number): void {
    if (position < META_BYTES) this.#endCommit();
    else this.#isCommitting = true;
  }

  #endCommit(): void {
    this.#isCommitting = false;
    this.#faultyCommit?.resolve();
    this.#faultyCommit = null;
  }

  #wrap(file: DiskFile): void {
    const plain = {
      readAt: file.readAt.bind(file),
      writeAt: file.writeAt.bind(file),
      sizeBytes: file.sizeBytes.bind(file),
    };
    const role = roleOf(file.path)!;
    file.readAt = (buffer, offset, length, position) => {
      const count = plain.readAt(buffer, offset, length, position);
      const isTransient = this.#kinds.includes("read-error") && this.#strikes(0.1);
      if (isTransient) this.#announce("read-error", `${role}, once`, position);
      if (isTransient || hasBadSector(buffer.subarray(offset, offset + count), position)) {
        buffer.fill(0, offset, offset + count);
        throw new DiskError("read", file.path, "EIO", "i/o error");
      }
      return count;
    };
    file.writeAt = (buffer, offset, length, start) => {
      if (role === "database") this.#noteWrite(start);
      const pageCount = Math.ceil(length / PAGE_BYTES);
      if (!this.#strikes(pageCount)) return plain.writeAt(buffer, offset, length, start);
      const kind = this.#random.pick(this.#kinds);
      const skipped = this.#random.below(pageCount) * PAGE_BYTES;
      const position = start + skipped;
      const previous = read(plain, position, Math.min(PAGE_BYTES, length - skipped));
      plain.writeAt(buffer, offset, length, start);
      const written = { position, bytes: read(plain, position, previous.length) };
      const patches = this.#patchesOf(kind, written, previous, plain);
      this.#announce(kind, role, position);
      if (role === "database" && this.#random.chance(0.5)) {
        const fault = { kind, written, patches };
        this.#hidden.add(fault);
        this.#stage.world.after(scaled(this.#random, 1, CACHED_MS_MAX), () => this.#reveal(fault));
        return;
      }
      apply(plain, patches);
      if (role === "database") this.#noteDamage(kind);
    };
  }

  #strikes(pageCount: number): boolean {
    if (this.#faultsLeft === 0 || !this.#random.chance(this.#rate * pageCount)) return false;
    this.#faultsLeft--;
    return true;
  }

  /** Returns the changes that turn a correct write into a faulty one. */
  #patchesOf(kind: FaultKind, written: Patch, previous: Uint8Array, file: PlainFile): Patch[] {
    const random = this.#random;
    const { position, bytes } = written;
    switch (kind) {
      case "flipped-bit": {
        // The first bytes have the header and the elements, which a uniform choice would rarely hit.
        const at = random.below(Math.min(bytes.length, random.pick([128, PAGE_BYTES])));
        return [
          { position: position + at, bytes: Uint8Array.of(bytes[at]! ^ (1 << random.below(8))) },
        ];
      }
      case "lost-write":
        return [{ position, bytes: previous }];
      case "misdirected-write": {
        const target = random.below(Math.ceil(file.sizeBytes() / PAGE_BYTES)) * PAGE_BYTES;
        return [
          { position, bytes: previous },
          { position: target, bytes },
        ];
      }
      case "read-error": {
        if (position % PAGE_BYTES !== 0 || bytes.length < BAD_SECTOR.length) return [];
        const unreadable = new Uint8Array(bytes.length);
        unreadable.set(BAD_SECTOR);
        return [{ position, bytes: unreadable }];
      }
    }
  }

  #dropCache(): void {
    for (const fault of this.#hidden) this.#reveal(fault);
  }

  /** Does nothing if the page has been written again. */
  #reveal(fault: HiddenFault): void {
    if (!this.#hidden.delete(fault)) return;
    const { position, bytes } = fault.written;
    this.#withDatabase((file) => {
      if (!equalBytes(read(file, position, bytes.length), bytes)) return;
      this.#stage.world.note(`${this.#name} loses page ${position / PAGE_BYTES} from its cache`);
      apply(file, fault.patches);
      this.#noteDamage(fault.kind);
    });
  }

  #withDatabase(use: (file: DiskFile) => void): void {
    let file: DiskFile;
    try {
      file = this.#open!(PATHS.databasePath);
    } catch (error) {
      if (error instanceof DiskError) return;
      throw error;
    }
    use(file);
    file.close();
  }

  #announce(kind: FaultKind, role: string, position: number): void {
    this.#stage.announce(
      `${kind}: ${role}`,
      `${this.#name} page ${Math.floor(position / PAGE_BYTES)}`,
    );
  }
}

type PlainFile = Pick<DiskFile, "readAt" | "writeAt" | "sizeBytes">;

/** Returns null for the files that the faults spare. */
function roleOf(path: string): string | null {
  if (path === PATHS.databasePath) return "database";
  if (path.endsWith("repair.snap.db.part")) return "copy for a repair";
  if (path.endsWith(".part/db")) return "copy of the archive";
  return path.includes(".snap.db") ? "received snapshot" : null;
}

function hasBadSector(bytes: Uint8Array, position: number): boolean {
  const first = (PAGE_BYTES - (position % PAGE_BYTES)) % PAGE_BYTES;
  for (let at = first; at < bytes.length; at += PAGE_BYTES) {
    if (bytes[at] !== BAD_SECTOR[0]) continue;
    if (equalBytes(bytes.subarray(at, at + BAD_SECTOR.length), BAD_SECTOR)) return true;
  }
  return false;
}

/** Returns zeros for what lies behind the end of the file. */
function read(file: PlainFile, position: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  file.readAt(bytes, 0, length, position);
  return bytes;
}

function apply(file: PlainFile, patches: readonly Patch[]): void {
  for (const { position, bytes } of patches) file.writeAt(bytes, 0, bytes.length, position);
}
