/** One replicated log, members that archive it to one store, and restores from there. */
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { FaultStore } from "../../io/testing/fault-store.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { RandomEntries } from "../../server/testing/random-entries.ts";
import { MachineFixture } from "../../state/machine/testing/machine-fixture.ts";
import type { Mark } from "../format/log-object.ts";
import { restoreDatabase } from "../restore/restore-database.ts";
import { verifyTimeline } from "../restore/verify.ts";
import { type BegunEpoch, beginEpoch } from "../timeline/begin-epoch.ts";
import type { Moment } from "../timeline/find-moment.ts";
import { endOfTimeline } from "../timeline/timeline-end.ts";
import { ArchivedLog, type ArchivingMember } from "./archived-log.ts";

export class ArchiveFixture {
  readonly clock = new SimClock();
  /** The store's clock stays right when a test changes `clock.wallMs`. */
  readonly store = new FaultStore({ wallMs: this.clock.wallMs.bind(this.clock) });
  readonly log = new ArchivedLog(this.store, this.clock);
  readonly #entries = new RandomEntries(new SeededRandom(1), 1);

  /** Applies an entry on members. */
  write(...members: ArchivingMember[]): void {
    for (const entry of this.#entries.take(1)) this.log.apply(entry);
    for (const member of members) member.appliedIndex = this.log.entries.length;
  }

  /** Returns the last archived index of the first timeline, which must be whole. */
  async archived(): Promise<number> {
    const [timeline] = await this.log.files.timelines();
    const problems = await verifyTimeline(this.log.files, timeline!, () => {});
    if (problems.length > 0) throw new Error(problems.join("\n"));
    return (await endOfTimeline(this.log.files, timeline!)).last.index;
  }

  /** Takes a timeline over as a new instance without a disk does. */
  async takeOver(timeline: string, isSynced: boolean = false): Promise<BegunEpoch> {
    const { files } = this.log;
    const instance = { id: files.randomId(), host: "next", isSynced };
    const claim = { keepsRevision: false, check: () => {} };
    return beginEpoch(files, instance, await endOfTimeline(files, timeline), claim);
  }

  /** Restores a moment, which must give the state that the log gives, and returns what was reached. */
  async restore(moment: Moment): Promise<Mark> {
    const disk = new FaultDisk();
    const options = { disk, path: "db", moment, timeline: "", onProgress: () => {} };
    const { mark } = await restoreDatabase(this.log.files, options);
    const expected = new MachineFixture(new FaultDisk());
    for (const entry of this.log.entries.slice(0, mark.index)) expected.apply(entry);
    const restored = new MachineFixture(disk);
    for (const fixture of [expected, restored]) fixture.settle();
    const [state, original] = [restored, expected].map((fixture) => fixture.state().join("\n"));
    if (state !== original) throw new Error(`${state}\ninstead of\n${original}`);
    return mark;
  }
}
