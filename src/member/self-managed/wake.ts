/**
 * Restores a sleeping cluster from its archive. One member takes the timeline over and continues as the
 * only voter, under a new ID. The others then join it like any member without data.
 */
import { hostname } from "node:os";
import {
  type ArchiveFiles,
  ArchiveProblem,
  clusterOf,
  describeInterruptedSwitch,
  endOfTimeline,
  epochToWake,
  findEndDespiteCorruption,
  hasToken,
  isArchiveError,
  listCatalog,
  type Position,
  readStops,
  removeStopsBefore,
  successorOf,
  timelineToContinue,
  wakeToken,
} from "../../archive/index.ts";
import { takeOnce } from "../../base/once.ts";
import { type ArchiveState, type Identity, isCleanStop } from "../../self-managed/index.ts";
import type { MemberOptions } from "../../server/index.ts";
import { StartProblem } from "../../storage/index.ts";
import { restoreMember } from "../archive/restore-member.ts";
import type { Entered, Waker } from "./enter-cluster.ts";
import { archivedToken } from "./sleep.ts";

interface Inspection {
  readonly end: Position;
  readonly isClean: boolean;
}

export class ArchiveWaker implements Waker {
  readonly #archive: ArchiveFiles;
  readonly #options: MemberOptions;
  #inspection: Inspection | null = null;

  constructor(archive: ArchiveFiles, options: MemberOptions) {
    this.#archive = archive;
    this.#options = options;
  }

  async inspect(): Promise<ArchiveState> {
    try {
      const end = await this.#findEnd();
      if (end === null) return { kind: "empty" };
      this.#inspection = { end, isClean: await this.#isClean(end) };
      return { kind: "own", isClean: this.#inspection.isClean };
    } catch (error) {
      if (!isArchiveError(error)) throw error;
      return { kind: "unusable", error: error.message };
    }
  }

  async wake(self: Identity): Promise<Entered | string> {
    const archive = this.#archive;
    const { end, isClean } = this.#inspection!;
    const epoch = epochToWake(end);
    const instance = { id: archive.randomId(), host: hostname(), isSynced: false };
    if (!isClean) {
      const text = "restoring without a clean stop; writes that were not archived are lost";
      this.#options.logger.warn(text, { timeline: end.timeline });
    }
    // A member that resumes withdraws its record and then looks for a takeover, so one sees the other.
    const confirm = async (previous: Position): Promise<void> => {
      if (isClean && !(await this.#isClean(previous))) {
        throw new ArchiveProblem("a member with data has started again");
      }
    };
    // A download takes long, and the takeover would fence any members that have resumed in the meantime.
    const check = async (latest: Position): Promise<void> => {
      if (latest.epoch !== end.epoch || epochToWake(latest) !== epoch) {
        throw new ArchiveProblem("another member has taken over the cluster");
      }
      await confirm(latest);
    };
    const claim = { keepsRevision: isClean, token: wakeToken(self.id, epoch), check };
    try {
      await archive.prepare();
      await removeStopsBefore(archive, end.timeline, epoch);
      const waking = { self, claim, confirm };
      const restored = await restoreMember(archive, this.#options, instance, end.timeline, {
        waking,
      });
      return { takeEarlier: takeOnce(restored!.earlier) };
    } catch (error) {
      if (!isArchiveError(error) && !(error instanceof StartProblem)) throw error;
      return error.message;
    }
  }

  /** Returns null if the archive has no timeline. Throws ArchiveProblem if it must not be continued. */
  async #findEnd(): Promise<Position | null> {
    const archive = this.#archive;
    const listing = await listCatalog(archive);
    const latest = listing.switches[0]?.timeline || listing.names.at(-1);
    if (latest === undefined) return null;
    if (!(await hasToken(archive, clusterOf(latest), archivedToken(this.#options)))) {
      throw new ArchiveProblem(
        `${archive.store.url} contains another cluster (${latest}): use that cluster's ` +
          "--initial-cluster-token, or choose another archive location for a new cluster",
      );
    }
    const timeline = (await timelineToContinue(archive, clusterOf(latest), undefined, listing))!;
    // The restore fails at a corrupt end, and only its error can name the state before it.
    const end =
      (await findEndDespiteCorruption(archive, timeline)) ??
      (await endOfTimeline(archive, timeline));
    if (successorOf(end) === "") return end;
    throw new ArchiveProblem(`${await describeInterruptedSwitch(archive, timeline)}`);
  }

  async #isClean(end: Position): Promise<boolean> {
    if (end.isComplete) return true;
    const records = await readStops(this.#archive, end.timeline, epochToWake(end));
    return isCleanStop(records, end.last.index);
  }
}
