/**
 * Decides when a leader tells its followers of a new commit index. On a busy cluster the next
 * entries carry the index, so a separate notice is sent only if none follow soon. On a quiet
 * cluster none will follow, and waiting would only cost the leader another wake-up.
 */
import type { Clock, Timer } from "../../io/index.ts";
import type { RaftMember } from "../../raft/index.ts";

const NOTICE_DELAY_MS = 1;
/** Time between two commits from which the cluster counts as quiet. */
const QUIET_GAP_MS = 3;

export class CommitNotices {
  readonly #clock: Clock;
  readonly #raft: RaftMember;
  readonly #wake: () => void;
  #timer: Timer | null = null;
  /** Latest commit index, and the time at which it was reached. */
  #commit = 0;
  #committedMs = Number.NEGATIVE_INFINITY;
  #isQuiet = true;
  /** Commit index for which the last delay has ended. */
  #announcedCommit = 0;

  /** `wake` schedules a turn, which sends the messages that raft has queued. */
  constructor(clock: Clock, raft: RaftMember, wake: () => void) {
    this.#clock = clock;
    this.#raft = raft;
    this.#wake = wake;
  }

  /** Called when raft has no other work in a turn. Returns whether it now has messages to send. */
  update(): boolean {
    const raft = this.#raft;
    if (raft.role !== "leader" || raft.isAlone()) return false;
    if (raft.commit !== this.#commit) {
      const nowMs = this.#clock.monotonicMs();
      this.#isQuiet = nowMs - this.#committedMs >= QUIET_GAP_MS;
      this.#commit = raft.commit;
      this.#committedMs = nowMs;
    }
    // A follower that is behind is told in the turn that handles its acknowledgement.
    if (this.#isQuiet) return raft.tellAcknowledgedCommits();
    this.#announceLater();
    return false;
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** A later commit starts a new delay, because the next entries are then about to leave. */
  #announceLater(): void {
    const commit = this.#commit;
    if (this.#timer !== null || commit === this.#announcedCommit) return;
    this.#timer = this.#clock.setTimer(NOTICE_DELAY_MS, () => {
      this.#timer = null;
      this.#announcedCommit = commit;
      if (this.#raft.tellCommits(commit) || this.update()) this.#wake();
    });
  }
}
