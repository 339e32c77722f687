/** Tries a linearizable read, and what a restart would need: new peer connections, and the member's files. */
import { constants, promises as files } from "node:fs";
import { memberPaths } from "../../base/member-paths.ts";
import {
  type Fact,
  type OwnReport,
  SELF_TEST_WAIT_MS,
  UNKNOWN,
} from "../../inspect/doctor/index.ts";
import { SocketPeerTransport } from "../../peer/index.ts";
import type { EdgeParts } from "../network/edge-parts.ts";

/** Number of election timeouts after which a test has failed. */
const TIMEOUT_ELECTIONS = 2;
/** Allows for one retransmission of a connection's first packet. */
const DIAL_TIMEOUT_MS_MIN = 2000;
/** The default timeout of `cairn ctl`, so that the doctor reaches the same result. */
const READ_TIMEOUT_MS_MIN = 5000;
/** If the listing of the archive takes longer, a later report has its result. */
const GAP_CHECK_WAIT_MS = 1000;

type TestName = NonNullable<OwnReport["pendingTests"]>[number];

export class SelfTest {
  /** Whether the latest linearizable read succeeded in time. */
  isUpToDate: Fact<boolean> = UNKNOWN;
  fileProblem: Fact<string | null> = UNKNOWN;
  readonly pending: Set<TestName> = new Set();
  readonly #parts: EdgeParts;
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
    const { config, transport, member } = this.#parts;
    const timeoutMs = TIMEOUT_ELECTIONS * config["election-timeout"];
    const dial = async (): Promise<unknown> =>
      transport instanceof SocketPeerTransport &&
      transport.probeDials(Math.max(DIAL_TIMEOUT_MS_MIN, timeoutMs));
    return Promise.all([
      this.#track("connections", dial),
      this.#within(
        SELF_TEST_WAIT_MS,
        this.#track("files", () => this.#testFiles()),
      ),
      this.#within(
        SELF_TEST_WAIT_MS,
        this.#track("witness", async () => member.witness?.refresh()),
      ),
      this.#track("reads", () => this.#read(Math.max(READ_TIMEOUT_MS_MIN, timeoutMs))),
      this.#within(
        GAP_CHECK_WAIT_MS,
        member.state.instruments.archive?.checkGaps() ?? Promise.resolve(),
      ),
    ]);
  }

  /** Runs a test, unless its previous run has not ended. */
  async #track(name: TestName, test: () => Promise<unknown>): Promise<void> {
    if (this.pending.has(name)) return;
    this.pending.add(name);
    await test().finally(() => this.pending.delete(name));
  }

  /** Open files keep working after they were deleted or lost their permissions. A hung disk occupies one thread. */
  async #testFiles(): Promise<void> {
    const { config, member } = this.#parts;
    if (config["in-memory"]) return;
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
