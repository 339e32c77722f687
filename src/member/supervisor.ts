/**
 * The loop that runs the members of one process, one after the other. Each member ends by returning an `Ending`. The
 * loop then stops it, changes its files as the ending requires, and starts the next one.
 */
import { memberPaths } from "../base/member-paths.ts";
import { takeOnce } from "../base/once.ts";
import { isCorruption } from "../database/index.ts";
import { type ProcessMemory, pause } from "../io/index.ts";
import type { MemberOptions } from "../server/index.ts";
import type { PlannedStart } from "./data/follow-plan.ts";
import { readMarkers } from "./data/markers.ts";
import { MemberLocks } from "./data/member-locks.ts";
import { NO_REPAIRS, SelfRepair } from "./data/self-repair.ts";
import type { Platform } from "./platform.ts";
import { attachRecovery } from "./recovery/attach-recovery.ts";
import { RecoveryFiles } from "./recovery/recovery-files.ts";
import type { AcceptedRecovery } from "./recovery/watch-requests.ts";
import { attachRestores } from "./restore/attach-restores.ts";
import type { Ending, MemberHost, RunningMember } from "./running-member.ts";
import type { Config } from "./settings/flag-table.ts";
import { openMember, prepareStart, type Start, serve } from "./start-member.ts";

export class Supervisor {
  readonly #host: MemberHost;
  readonly #platform: Platform;
  readonly #onServing: (running: RunningMember) => void;
  readonly #locks = new MemberLocks();
  #repairs = NO_REPAIRS;
  /** Meta pages that the scrubs of earlier members wrote again. */
  #metaRepairs = 0;
  /** Set from a cutover until the next member serves clients. */
  #cutover: PromiseWithResolvers<void> | null = null;
  /** Set from the acceptance of a recovery until the next member has ended. */
  #recovery: AcceptedRecovery | undefined;
  #takeEarlier: MemberOptions["takeEarlier"];
  #memory: ProcessMemory | null = null;
  /** The member that was opened last. The host sends it any request to stop, even after it was retired. */
  #latest: RunningMember | null = null;

  constructor(host: MemberHost, platform: Platform, onServing: (running: RunningMember) => void) {
    this.#host = host;
    this.#platform = platform;
    this.#onServing = onServing;
  }

  /** Resolves when a member has stopped and no other follows it. */
  async run(given: Config): Promise<void> {
    const { clock, disk } = this.#platform;
    // A cutover from etcd may have been interrupted.
    const { followsEtcd, isCutOver } = readMarkers(given["data-dir"], disk);
    let isForced = given["force-new-cluster"] || (followsEtcd && isCutOver);
    try {
      for (let ending: Ending["kind"] | null = null; ; ) {
        ending = await this.#runOnce({ ...given, "force-new-cluster": isForced }, ending);
        if (ending === "stop") return;
        isForced = forcesNewCluster(ending);
        // A cutover keeps the state in memory, and its clients are waiting.
        if (ending === "cut-over") continue;
        // The previous member can be collected only once its callbacks have left the stack.
        await pause(clock, 1);
        this.#memory!.collect();
      }
    } catch (error) {
      if (this.#cutover === null) throw error;
      this.#cutover.reject(error);
    } finally {
      this.#locks.release();
    }
  }

  /** Runs one member, and leaves its files ready for the next. Nothing refers to the member afterwards. */
  async #runOnce(config: Config, previous: Ending["kind"] | null): Promise<Ending["kind"]> {
    const host = this.#host;
    const locks = this.#locks;
    const previousMember = this.#latest;
    const onRemoved = (): void => this.#latest!.onRemoved();
    const environment = await this.#platform.prepare({ config, previous, onRemoved });
    const start = await prepareStart(environment, host, locks, this.#recovery);
    const { options, peers, managed } = start;
    this.#memory = options.memory;
    // A member in memory would lose its log with the restart.
    const canRepair = peers.identify !== undefined && !config["in-memory"];
    const repair = canRepair ? new SelfRepair(start, locks, this.#repairs) : null;
    const ending = await this.#runMember(start, repair);
    this.#recovery = ending.kind === "recover" ? ending.recovery : undefined;
    const running = this.#latest === previousMember ? null : this.#latest;
    if (ending.kind === "stop") {
      await running?.stop();
      return "stop";
    }
    this.#metaRepairs += running?.member.parts.scrubber.metaRepairs ?? 0;
    if (ending.kind === "load-snapshot") {
      options.logger.warn(
        "not enough memory to load the snapshot alongside the current state; restarting to load it",
      );
      running!.member.dropCheckpoint();
    }
    locks.hold();
    if (ending.kind === "cut-over") {
      this.#cutover = ending.served;
      this.#takeEarlier = takeOnce(await running!.retireWithState());
    } else await running?.retire();
    locks.relockDatabase(options.disk, memberPaths(options.dataDirectory, options.walDirectory));
    // The files in memory must not reach the next member, which has a disk of its own.
    if (ending.kind === "take-over") locks.release();
    if (ending.kind === "leave") {
      locks.release();
      managed!.setAside(options, ending.reason);
    }
    if (ending.kind === "repair" && !this.#isStopRequested()) {
      this.#repairs = await repair!.install(ending.fetched, ending.cause);
    }
    if (this.#isStopRequested()) return "stop";
    // The host's sockets are closed now, and only a new process gets them again. It would not know of a recovery.
    if (running === null || !hasSockets(host) || forcesNewCluster(ending.kind)) return ending.kind;
    host.stopped();
    return "stop";
  }

  /** Opens the member and serves clients until it must end. A member that cannot be opened may end at once. */
  async #runMember(start: Start, repair: SelfRepair | null): Promise<Ending> {
    const { config, host, options, planned, archive } = start;
    let running: RunningMember;
    try {
      const opening = await planned.run();
      if (opening.kind !== "open") return opening;
      if (opening.archived !== null) archive!.finishTakeover(opening.archived);
      if (this.#isStopRequested()) return { kind: "stop" };
      const canRestart = repair !== null && !hasSockets(host);
      // A member that finds corruption while it opens its files closes them again.
      this.#locks.hold();
      running = openMember(start, {
        ...options,
        ...opening.options,
        takeEarlier: this.#takeEarlier ?? opening.options.takeEarlier,
        onCorruption: repair?.onCorruption,
        onSnapshotTooLarge: canRestart ? () => running.end({ kind: "load-snapshot" }) : undefined,
        repairCount: this.#repairs.count + this.#metaRepairs,
      });
    } catch (error) {
      return recover(planned, error, repair);
    }
    attachRestores(config, running.member, archive?.files ?? null, host.program);
    this.#latest = running;
    this.#locks.release();
    return this.#serve(start, running, repair);
  }

  async #serve(start: Start, running: RunningMember, repair: SelfRepair | null): Promise<Ending> {
    const outcome = start.managed?.watch(running, start.archive?.files ?? null);
    attachRecovery(start, running);
    const ended = outcome === undefined ? running.ended : Promise.race([running.ended, outcome]);
    const interrupted = repair === null ? ended : Promise.race([ended, repair.corruption]);
    const isReady = (await Promise.race([interrupted, serve(start, running)])) === true;
    if (isReady) {
      if (this.#recovery) new RecoveryFiles(start.options).complete();
      this.#onServing(running);
      this.#cutover?.resolve();
      this.#cutover = null;
      this.#takeEarlier = undefined;
    }
    const event = await interrupted;
    if (!isCorruption(event)) return event;
    // Without peers or an archive, a member that is ready keeps serving the data that is intact.
    if (!isReady && !repair!.hasSource(running)) throw event;
    return (await Promise.race([ended, repair!.fetchForRunning(running, event)])) ?? ended;
  }

  #isStopRequested(): boolean {
    return this.#latest?.isStopRequested === true;
  }
}

/** Carries out the plan for a member that could not be opened. Throws the error if there is no way out. */
async function recover(
  planned: PlannedStart,
  error: unknown,
  repair: SelfRepair | null,
): Promise<Ending> {
  const { kind, reason } = planned.planAfter(error, repair !== null);
  if (kind === "set-aside") return { kind: "leave", reason };
  if (kind !== "repair" || !isCorruption(error)) throw error;
  return repair!.fetchForUnopened(error).catch((next) => recover(planned, next, null));
}

function forcesNewCluster(ending: Ending["kind"]): boolean {
  return ending === "recover" || ending === "cut-over";
}

/** Returns whether the client sockets come from outside, so that they cannot be opened again once they are closed. */
function hasSockets({ sockets = [] }: MemberHost): boolean {
  return sockets.length > 0;
}
