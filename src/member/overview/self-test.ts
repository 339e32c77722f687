/** Tries a linearizable read, and what a restart would need: new peer connections, and the member's files. */
import { constants, promises as files } from "node:fs";
import { memberPaths } from "../../base/member-paths.ts";
import { type Fact, UNKNOWN } from "../../inspect/doctor/index.ts";
import { SocketPeerTransport } from "../../peer/index.ts";
import type { EdgeParts } from "../network/edge-parts.ts";

/** Number of election timeouts after which a test has failed. */
const TIMEOUT_ELECTIONS = 2;
/** Allows for one retransmission of a connection's first packet. */
const DIAL_TIMEOUT_MS_MIN = 2000;
/** The default timeout of `cairn ctl`, so that the doctor reaches the same result. */
const READ_TIMEOUT_MS_MIN = 5000;
/** A report waits no longer than this, so that its caller does not time out. The next report has the result. */
export const SELF_TEST_WAIT_MS = 2500;

export class SelfTest {
  /** Whether the latest linearizable read succeeded in time. */
  isUpToDate: Fact<boolean> = UNKNOWN;
  fileProblem: Fact<string | null> = UNKNOWN;
  readonly #parts: EdgeParts;
  #isTestingFiles = false;
  #running: Promise<unknown> | null = null;

  constructor(parts: EdgeParts) {
    this.#parts = parts;
  }

  async run(): Promise<void> {
    this.#running ??= this.#test().finally(() => {
      this.#running = null;
    });
    await this.#within(SELF_TEST_WAIT_MS, this.#running);
  }

  #test(): Promise<unknown> {
    const { config, transport } = this.#parts;
    const timeoutMs = TIMEOUT_ELECTIONS * config["election-timeout"];
    const dials =
      transport instanceof SocketPeerTransport &&
      transport.probeDials(Math.max(DIAL_TIMEOUT_MS_MIN, timeoutMs));
    return Promise.all([
      dials,
      this.#within(SELF_TEST_WAIT_MS, this.#testFiles()),
      this.#read(Math.max(READ_TIMEOUT_MS_MIN, timeoutMs)),
    ]);
  }

  /** Open files keep working after they were deleted or lost their permissions. A hung disk occupies one thread. */
  async #testFiles(): Promise<void> {
    const { config, member } = this.#parts;
    if (config["in-memory"] || this.#isTestingFiles) return;
    this.#isTestingFiles = true;
    const { snapshotDirectory, databasePath, walDirectory } = memberPaths(
      config["data-dir"],
      config["wal-dir"],
    );
    const test = (path: string): Promise<void> =>
      files.access(path, constants.R_OK | constants.W_OK);
    try {
      for (const path of [snapshotDirectory, walDirectory, databasePath]) await test(path);
      await test(member.state.storage.wal.latestSegmentPath);
      this.fileProblem = null;
    } catch (error) {
      this.fileProblem = (error as Error).message;
    }
    this.#isTestingFiles = false;
  }

  async #read(timeoutMs: number): Promise<void> {
    const { state, followsEtcd, catchUp } = this.#parts.member;
    // The read of a single member involves no peer, but may cost a request to its archive.
    if (followsEtcd || state.membership.count() < 2 || state.node.leader() === 0n) {
      this.isUpToDate = UNKNOWN;
      return;
    }
    // A failure stands until a read succeeds, whereas a success proves nothing about the next read.
    if (this.isUpToDate) this.isUpToDate = UNKNOWN;
    // An error means that the leader has changed, or that the member knows its problem and reports it.
    const read = new Promise<Fact<true>>((resolve) =>
      catchUp((failure) => resolve(failure === null ? true : UNKNOWN)),
    );
    this.isUpToDate = await this.#within(timeoutMs, read);
  }

  /** Returns false after the timeout. */
  #within<Result>(timeoutMs: number, work: Promise<Result>): Promise<Result | false> {
    const timeout = Promise.withResolvers<false>();
    const timer = this.#parts.clock.setTimer(timeoutMs, () => timeout.resolve(false));
    return Promise.race([work, timeout.promise]).finally(() => timer.cancel());
  }
}
