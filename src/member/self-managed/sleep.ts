/**
 * Records in the archive that a member has stopped together with its cluster, so that members with empty
 * disks can continue from there. `clean-stop.ts` explains why the records are sufficient.
 */
import {
  type ArchiveFiles,
  findLaterWake,
  isArchiveError,
  newStopName,
  recordToken,
  TakenOver,
  withdrawStop,
  writeStop,
} from "../../archive/index.ts";
import { memberPaths } from "../../base/member-paths.ts";
import { directoryOfUrl } from "../../io/bun/index.ts";
import { Backoff, pause } from "../../io/index.ts";
import type { StopRecord } from "../../self-managed/index.ts";
import type { Member, MemberOptions } from "../../server/index.ts";
import { readEpoch } from "../archive/epoch-file.ts";
import { warnOfMovedArchive } from "../archive/outdated-archive.ts";
import { readStopFile, removeStopFile, writeStopFile } from "../archive/stop-file.ts";
import { tokenDigest } from "./token-digest.ts";

const RECORD_MS = 5000;
const RETRY_MS_MIN = 200;
const RETRY_MS_MAX = 30_000;

export function archivedToken({ newDigest, clusterToken }: MemberOptions): string {
  return tokenDigest(newDigest, "archive", clusterToken);
}

export class Sleeper {
  readonly #archive: ArchiveFiles;
  readonly #member: Member;
  readonly #ended = new AbortController();

  /** Begins to record the cluster's token, without which its members could not wake it. */
  constructor(archive: ArchiveFiles, member: Member) {
    this.#archive = archive;
    this.#member = member;
    void this.#retry(() => this.#recordToken(), RETRY_MS_MAX);
  }

  /**
   * Wraps the stop of the archiver, and returns its result. The member serves no clients any more.
   * `untilMs` is the end of the grace period.
   */
  async stop(
    stopArchiver: (isLast: boolean) => Promise<string | null>,
    untilMs: number = 0,
  ): Promise<string | null> {
    const member = this.#member;
    const { clock, logger } = member.options;
    const manager = member.edge.manager!;
    const isLast = await manager.isLastStop();
    // Even a member without a record must not become the leader now, or nobody could vouch for its entries.
    member.disconnect();
    const record = isLast ? manager.stopRecord() : null;
    const loss = await stopArchiver(isLast);
    if (isLast) {
      const limitMs = Math.max(RECORD_MS, untilMs - clock.monotonicMs());
      const deadline = pause(clock, limitMs, this.#ended.signal).then(() => false);
      const isRecorded =
        record !== null && loss === null && (await Promise.race([this.#record(record), deadline]));
      if (isRecorded) logger.info("recorded this member's clean stop in the archive");
      else
        logger.warn(
          "the cluster is stopping, but this member could not record the clean stop in the archive",
        );
    }
    this.abandon();
    return loss;
  }

  abandon(): void {
    this.#ended.abort();
  }

  async #record(record: StopRecord): Promise<boolean> {
    const { disk, dataDirectory } = this.#member.options;
    const { memberDirectory } = memberPaths(dataDirectory, "");
    const own = readEpoch(disk, memberDirectory);
    if (own === null || own.takenOver !== undefined) return false;
    const name = newStopName(this.#archive, own.timeline, own.epoch);
    return this.#retry(async () => {
      writeStopFile(this.#member.options, { record: name, url: this.#archive.store.url });
      await Promise.all([this.#recordToken(), writeStop(this.#archive, name, record)]);
    }, RETRY_MS_MIN);
  }

  #recordToken(): Promise<void> {
    const { clusterId, options } = this.#member;
    return recordToken(this.#archive, clusterId, archivedToken(options));
  }

  /** Returns false if the member ends first. The archiver already reports an archive that fails. */
  async #retry(write: () => Promise<void>, delayMsMax: number): Promise<boolean> {
    const { clock, random } = this.#member.options;
    const backoff = new Backoff(RETRY_MS_MIN, random);
    const { signal } = this.#ended;
    while (!signal.aborted) {
      try {
        await write();
        return true;
      } catch (error) {
        if (!isArchiveError(error)) throw error;
      }
      await pause(clock, backoff.nextMs(delayMsMax), signal);
    }
    return false;
  }
}

/**
 * Withdraws the record of this member's last stop. Returns a description of the wake if the cluster has
 * been woken without this member, and otherwise null. Throws the errors of the archive.
 */
export async function resumeAfterStop(
  archive: ArchiveFiles,
  options: MemberOptions,
): Promise<string | null> {
  const { disk, dataDirectory, logger } = options;
  const { record, url = archive.store.url } = readStopFile(options)!;
  // Release 0.7.0 and earlier stored a decoded URL.
  const isSame = [archive.store.url, `file://${directoryOfUrl(archive.store.url)}`].includes(url);
  if (!isSame) warnOfMovedArchive(options, url);
  const { memberDirectory } = memberPaths(dataDirectory, "");
  logger.info(
    "clearing the record of the last clean stop; the archive must be reachable for this step",
  );
  await withdrawStop(archive, record);
  const own = readEpoch(disk, memberDirectory);
  const wake = own && (await findLaterWake(archive, own.timeline, own.epoch));
  if (wake !== null) return new TakenOver(wake.takeover).message;
  removeStopFile(options);
  return null;
}
