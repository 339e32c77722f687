/** Reads the state of the archive for people. It asks the object store only when somebody asks. */

import type { ArchiveOverview } from "../../api/answers/index.ts";
import { EtcdError, GrpcCode } from "../../api/index.ts";
import {
  ArchiveProblem,
  isArchiveError,
  lineageOf,
  surveyTimeline,
  type TimelineSurvey,
} from "../../archive/index.ts";
import type { TopCaller } from "../../http/index.ts";
import { BunDisk } from "../../io/bun/index.ts";
import { readEpoch } from "../archive/epoch-file.ts";
import { type OpenedArchive, openArchiveAt } from "../archive/index.ts";
import type { EdgeParts } from "../network/edge-parts.ts";

/** Time for which an answer is used again. */
const KEPT_MS = 10_000;

type Proof = TimelineSurvey["proofs"]["newest"];

export class ArchiveReader {
  readonly #parts: EdgeParts;
  #opened: Promise<OpenedArchive | string> | null = null;
  #overview: Promise<ArchiveOverview | EtcdError> | null = null;
  #readMs = Number.NEGATIVE_INFINITY;

  constructor(parts: EdgeParts) {
    this.#parts = parts;
  }

  /** Returns null without an archive. Only root may look while authentication is on. */
  async read({ context }: TopCaller): Promise<ArchiveOverview | EtcdError | null> {
    const { member, config, clock } = this.#parts;
    const refused = member.access.isOn() ? member.access.refuse(context, "root") : null;
    if (refused !== null) return refused;
    if (config.archive === "") return null;
    const nowMs = clock.monotonicMs();
    if (this.#overview === null || nowMs - this.#readMs >= KEPT_MS) {
      // Later callers share an unfinished read, however long it takes.
      this.#readMs = Number.POSITIVE_INFINITY;
      this.#overview = this.#read()
        .catch(problemOf)
        .finally(() => {
          this.#readMs = nowMs;
        });
    }
    return this.#overview;
  }

  async #read(): Promise<ArchiveOverview> {
    const { config, clock, log, member } = this.#parts;
    this.#opened ??= openArchiveAt(config, clock, log.named("archive"));
    const opened = await this.#opened;
    if (typeof opened === "string") {
      this.#opened = null;
      throw new ArchiveProblem(opened);
    }
    const { files } = opened;
    // Other clusters may have the same archive.
    const memberDirectory = `${config["data-dir"]}/member`;
    const own = config["in-memory"] ? "" : readEpoch(new BunDisk(), memberDirectory)?.timeline;
    const timelines = (await lineageOf(files, member.clusterId, own)).reverse();
    const surveys = await Promise.all(timelines.map((each) => surveyTimeline(files, each)));
    return { address: config.archive, timelines: surveys.map(timelineOf) };
  }
}

function timelineOf({ timeline, parent, moments, bytes, objects, proofs }: TimelineSurvey) {
  return {
    name: timeline,
    parent: parent || null,
    oldest: momentOf(moments?.oldest),
    newest: momentOf(moments?.newest),
    bytes,
    objects,
    lastProof: proofOf(proofs.newest),
    lastGoodProof: proofOf(proofs.equal),
  };
}

function momentOf(mark: { readonly wallMs: number; readonly revision: number } | undefined) {
  if (mark === undefined) return null;
  return { time: new Date(mark.wallMs).toISOString(), revision: mark.revision };
}

function proofOf(proof: Proof) {
  if (proof === null) return null;
  const { wallMs, revision, tookMs, problem } = proof;
  const time = new Date(wallMs).toISOString();
  return { time, revision, tookSeconds: tookMs / 1000, problem: problem || null };
}

function problemOf(error: unknown): EtcdError {
  if (!isArchiveError(error)) throw error;
  return new EtcdError(GrpcCode.Unavailable, error.message);
}
