/** Surveys the peers for a member without data, and takes the steps to found, join or wake a cluster. */

import { Backoff, pause } from "../../io/index.ts";
import {
  type ArchiveState,
  type Identity,
  isActiveOrUnknown,
  type Observation,
  type PeerState,
  type Step,
} from "../../self-managed/index.ts";
import type { MemberOptions } from "../../server/index.ts";
import { hexId } from "../../state/cluster/index.ts";
import { type FirstStart, foundingStart, joiningStart } from "../../storage/index.ts";
import { discardUnfinishedRestore } from "../archive/restore-member.ts";
import { MemberFiles, type Newcomer, randomMemberId } from "./member-files.ts";
import {
  ACTIVITY_LENGTH_MAX,
  foundersOf,
  identityOf,
  LISTEN_MS,
  type PeerFinder,
  type SurveyRequest,
  survey,
} from "./survey.ts";

const PAUSE_MS_MIN = 50;
const PAUSE_MS_MAX = 500;
const ARCHIVE_RETRY_MS = 5000;
const CONTACTS_MAX = 64;

/** Options for the start of the member: its first log, or the state that it has restored. */
export type Entered = Pick<MemberOptions, "agreedStart" | "takeEarlier">;

/** Port to the archive. */
export interface Waker {
  inspect(): Promise<ArchiveState>;
  /** Restores what `inspect` saw last. Returns an error unless the member now has its files. */
  wake(self: Identity): Promise<Entered | string>;
}

export interface EntranceParts {
  readonly options: MemberOptions;
  readonly finder: PeerFinder;
  /** Null without an archive. */
  readonly waker: Waker | null;
  readonly mayWakeAfterCrash: boolean;
  readonly forbidsBootstrap?: boolean;
}

export class Entrance {
  readonly #parts: EntranceParts;
  readonly #files: MemberFiles;
  readonly #isFormer: boolean;
  /** Peer URLs of the members with data that have contacted this one. All later surveys include them. */
  readonly #contacts = new Set<string>();
  #newcomer: Newcomer;
  #archive: ArchiveState = { kind: "empty" };
  #inspectedMs = 0;
  /** A slow archive must not delay a member that only has to join. */
  #needsArchive = false;
  #listenedMs: number | undefined;
  readonly #backoff: Backoff;
  /** What this member is doing or waiting for. */
  activity = "looking for peers";
  #loggedActivity = this.activity;

  constructor(parts: EntranceParts) {
    this.#parts = parts;
    this.#backoff = new Backoff(PAUSE_MS_MIN, parts.options.random);
    this.#files = new MemberFiles(parts.options);
    this.#newcomer = this.#files.openNewcomer();
    this.#isFormer = this.#files.isFormer();
  }

  respond({ caller, isApplying }: SurveyRequest): PeerState {
    if (!isApplying && this.#contacts.size < CONTACTS_MAX) {
      for (const url of caller.peerUrls) this.#contacts.add(url);
    }
    const { name } = this.#parts.options;
    return this.#isFormer
      ? { kind: "former", name, id: this.#newcomer.id }
      : { kind: "empty", name, ...this.#newcomer };
  }

  /** Must be called once the peer port is open. */
  async observe(): Promise<Observation> {
    const { options, finder, waker, mayWakeAfterCrash, forbidsBootstrap = false } = this.#parts;
    // The previous process may have been killed during a wake.
    if (this.#listenedMs === undefined) discardUnfinishedRestore(options);
    this.#listenedMs ??= options.clock.monotonicMs() + LISTEN_MS;
    const listenedMs = this.#listenedMs;
    const founders = foundersOf(options);
    for (;;) {
      const { id, founders: recorded } = this.#newcomer;
      const self = identityOf(id, options);
      const archive = this.#needsArchive || waker === null ? await this.#inspectArchive() : null;
      const contacts = [...this.#contacts];
      const known = [...founders, { peerUrls: contacts }];
      // The first rounds are short, because members with data may be about to make contact.
      const slowPeers = options.clock.monotonicMs() >= listenedMs ? options : undefined;
      const activity = this.activity.slice(0, ACTIVITY_LENGTH_MAX);
      const request = { caller: self, isApplying: true, activity };
      const peers = await survey(finder, known, request, slowPeers);
      // A member that made contact during the survey may be missing from it.
      if (this.#contacts.size > contacts.length) continue;
      const isFormer = this.#isFormer;
      this.#needsArchive = !isFormer && ![...peers.values()].some(isActiveOrUnknown);
      const hasListened = options.clock.monotonicMs() >= listenedMs;
      return {
        self,
        founders,
        recorded,
        isFormer,
        hasListened,
        peers,
        archive,
        mayWakeAfterCrash,
        forbidsBootstrap,
      };
    }
  }

  /** Takes the step that follows from the latest observation. Returns null if the member must observe again. */
  async take(step: Step, reason: string): Promise<Entered | null> {
    const { options, waker } = this.#parts;
    const { id, founders: recorded } = this.#newcomer;
    const backoff = this.#backoff;
    switch (step.kind) {
      case "renew-id":
        this.#newcomer = this.#files.renewId();
        break;
      case "record":
        this.#newcomer = this.#files.record({ id, founders: step.founders });
        backoff.reset();
        break;
      case "found":
        this.#report(reason);
        return { agreedStart: foundingStart(id, recorded, options.newDigest) };
      case "join":
        this.#report(reason);
        return { agreedStart: this.#join(step.cluster.clusterId, step.cluster.members) };
      case "wake": {
        this.#report(reason);
        // The archived cluster may have added the ID with which this member has applied.
        const woken = await waker!.wake(identityOf(randomMemberId(options), options));
        if (typeof woken !== "string") return woken;
        discardUnfinishedRestore(options);
        this.#report(`failed to restore the cluster; will retry: ${woken}`, woken);
        await pause(options.clock, ARCHIVE_RETRY_MS);
        break;
      }
      case "wait":
        this.#report(reason, this.#archive.kind === "unusable" ? this.#archive.error : "");
        await pause(options.clock, backoff.nextMs(PAUSE_MS_MAX));
    }
    return null;
  }

  /** Members may wait for hours, so a result is reused for a while, unless it would allow a founding. */
  async #inspectArchive(): Promise<ArchiveState> {
    const { waker, options } = this.#parts;
    if (waker === null) return { kind: "empty" };
    const nowMs = options.clock.monotonicMs();
    if (this.#archive.kind === "empty" || nowMs - this.#inspectedMs >= ARCHIVE_RETRY_MS) {
      this.#inspectedMs = nowMs;
      this.#archive = await waker.inspect();
    }
    return this.#archive;
  }

  /** A founder that is late begins with the founding log, so that it can campaign, too. */
  #join(clusterId: bigint, members: readonly Identity[]): FirstStart {
    const { id, founders } = this.#newcomer;
    const founding = foundingStart(id, founders, this.#parts.options.newDigest);
    return founding.metadata.clusterId === clusterId
      ? founding
      : joiningStart(id, clusterId, members);
  }

  /** Only the log gets an error of the archive, which may name its address. Probes need no login. */
  #report(activity: string, archiveError = ""): void {
    if (activity === this.#loggedActivity) return;
    this.#loggedActivity = activity;
    this.activity = archiveError === "" ? activity : activity.replace(archiveError, "see the log");
    const fields = { activity, "local-member-id": hexId(this.#newcomer.id) };
    this.#parts.options.logger.info("this member has no data", fields);
  }
}
