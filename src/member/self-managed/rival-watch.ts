/** Reports the other clusters that a member meets, and stops its writes if its cluster must yield to one. */
import * as z from "zod/mini";
import { EtcdError, GrpcCode } from "../../api/index.ts";
import { hexId } from "../../base/hex-id.ts";
import { JSON_ID } from "../../base/json-ids.ts";
import { type Identity, mustYield } from "../../self-managed/index.ts";
import type { Member } from "../../server/index.ts";
import { readJsonFile, writeJsonFile } from "../../storage/index.ts";
import type { PeerFinder, SurveyRequest } from "./survey.ts";

/** Absent if the disk was restored or woken, or dates from release 0.3.0 or earlier. */
const FILE = "founding.json";
const STORED = z.object({
  enteredAtMs: z.optional(z.number()),
  isFounder: z.optional(z.boolean()),
  yieldsTo: z.optional(JSON_ID),
});
type Stored = z.output<typeof STORED>;

export class RivalWatch {
  /** Adds this member's cluster to each survey, and examines the responses. */
  readonly finder: PeerFinder;
  readonly #member: Member;
  readonly #isStopping: () => boolean;
  #stored: Stored;

  constructor(member: Member, finder: PeerFinder, isStopping: () => boolean) {
    const { options, clusterId } = member;
    this.#member = member;
    this.#isStopping = isStopping;
    this.#stored =
      readJsonFile(options.disk, `${options.dataDirectory}/member`, FILE, STORED) ?? {};
    if (options.agreedStart !== undefined) {
      // A member that joins begins with an empty log.
      const isFounder = options.agreedStart.beginning.entries.length > 0;
      this.#store({ enteredAtMs: Math.floor(options.clock.wallMs()), isFounder });
    }
    // An operator who recovers the quorum has chosen this member's data.
    if (options.forceNewCluster === true && this.#stored.isFounder)
      this.#store({ isFounder: false });
    this.#setYield(this.#stored.yieldsTo);
    this.finder = {
      discover: () => finder.discover(),
      query: async (url, request, timeoutMs) => {
        const { yieldsTo } = this.#stored;
        const peer = await finder.query(url, { ...request, clusterId, yieldsTo }, timeoutMs);
        if (isStopping()) return peer;
        if (peer.kind === "running") this.#meet(peer.clusterId, peer.name);
        const foundedAtMs = this.#stored.isFounder ? this.enteredAtMs : undefined;
        const isRival = mustYield({ self: request.caller, clusterId, foundedAtMs }, peer);
        this.#update(isRival && peer.kind === "running" ? peer.clusterId : undefined);
        return peer;
      },
    };
  }

  /** A cluster that yields tells all of its members, and admits no new ones. */
  get isYielding(): boolean {
    return this.#stored.yieldsTo !== undefined;
  }

  /** Wall time at which this member founded or joined its cluster, if that is known. */
  get enteredAtMs(): number | undefined {
    return this.#stored.enteredAtMs;
  }

  noteRequest({ caller, clusterId, yieldsTo }: SurveyRequest): void {
    if (clusterId === undefined || this.#isStopping()) return;
    this.#meet(clusterId, caller.name);
    // The members that a recovery or a wake has left behind still have the same cluster ID.
    const isMember = this.#member.state.membership.member(caller.id) !== undefined;
    this.#update(isMember && clusterId === this.#member.clusterId ? yieldsTo : undefined);
  }

  #meet(clusterId: bigint, name: Identity["name"]): void {
    if (clusterId !== this.#member.clusterId)
      this.#member.edge.manager!.noteOtherCluster(clusterId, name);
  }

  /** Also resumes the writes of a member that began to yield before it had applied a restore. */
  #update(rival: bigint | undefined): void {
    const yieldsTo = this.#stored.yieldsTo ?? rival;
    if (yieldsTo !== undefined) this.#setYield(yieldsTo);
  }

  #setYield(rival: bigint | undefined): void {
    const { options, parts, edge, state } = this.#member;
    const isExempt =
      rival === undefined ||
      options.ignoredClusters?.includes(hexId(rival)) ||
      state.membership.restores.last !== null;
    const yieldsTo = isExempt ? undefined : rival;
    if (yieldsTo !== this.#stored.yieldsTo) this.#store({ yieldsTo });
    const id = yieldsTo === undefined ? undefined : hexId(yieldsTo);
    if (id === edge.manager!.yieldsTo) return;
    edge.manager!.yieldsTo = id;
    parts.fence.writeRejection = null;
    if (id === undefined) return;
    const reason = `this cluster accepts no writes, because a founder is a member of cluster ${id}`;
    parts.fence.writeRejection = new EtcdError(GrpcCode.Unavailable, `etcdserver: ${reason}`);
    options.logger.error(reason, { remedy: "run: cairn ctl doctor" });
  }

  #store(change: Stored): void {
    const { disk, dataDirectory } = this.#member.options;
    this.#stored = { ...this.#stored, ...change };
    writeJsonFile(disk, `${dataDirectory}/member`, FILE, this.#stored);
  }
}
