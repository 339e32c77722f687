/** Reports the other clusters that a member meets, and stops its writes if its cluster must yield to one. */
import * as z from "zod/mini";
import { EtcdError, GrpcCode } from "../../api/index.ts";
import { hexId } from "../../base/hex-id.ts";
import { readLastRestore } from "../../database/index.ts";
import { type Identity, mustYield } from "../../self-managed/index.ts";
import type { Member } from "../../server/index.ts";
import { readJsonFile, writeJsonFile } from "../data/json-file.ts";
import { JSON_ID } from "../data/json-ids.ts";
import type { PeerFinder, SurveyRequest } from "./survey.ts";

/** Exists on a founder, and on each member that has stopped accepting writes. */
const FILE = "founding.json";
const STORED = z.object({ yieldsTo: z.optional(JSON_ID) });

export class RivalWatch {
  /** Adds this member's cluster to each survey, and examines the responses. */
  readonly finder: PeerFinder;
  readonly #member: Member;
  readonly #isFounder: boolean;
  readonly #isStopping: () => boolean;
  #yieldsTo: bigint | undefined;

  constructor(member: Member, finder: PeerFinder, isStopping: () => boolean) {
    const { options, clusterId } = member;
    this.#member = member;
    this.#isStopping = isStopping;
    // A member that joins begins with an empty log.
    if (options.agreedStart?.beginning.entries.length) this.#store({});
    const stored = readJsonFile(options.disk, `${options.dataDirectory}/member`, FILE, STORED);
    this.#isFounder = stored !== null;
    if (stored?.yieldsTo !== undefined) this.#yield(stored.yieldsTo);
    this.finder = {
      discover: () => finder.discover(),
      query: async (url, request, timeoutMs) => {
        const peer = await finder.query(
          url,
          { ...request, clusterId, yieldsTo: this.#yieldsTo },
          timeoutMs,
        );
        if (peer.kind !== "running" || peer.clusterId === clusterId || isStopping()) return peer;
        this.#meet(peer.clusterId, peer.name);
        const isFoundedEmpty =
          this.#isFounder && readLastRestore(member.state.storage.database) === null;
        const view = { self: request.caller, clusterId, isFoundedEmpty };
        if (mustYield(view, peer)) this.#yield(peer.clusterId);
        return peer;
      },
    };
  }

  /** A cluster that yields tells all of its members, and admits no new ones. */
  get isYielding(): boolean {
    return this.#yieldsTo !== undefined;
  }

  noteRequest({ caller, clusterId, yieldsTo }: SurveyRequest): void {
    if (clusterId === undefined || this.#isStopping()) return;
    this.#meet(clusterId, caller.name);
    if (yieldsTo !== undefined && clusterId === this.#member.clusterId) this.#yield(yieldsTo);
  }

  #meet(clusterId: bigint, name: Identity["name"]): void {
    if (clusterId !== this.#member.clusterId)
      this.#member.edge.manager!.noteOtherCluster(clusterId, name);
  }

  #yield(clusterId: bigint): void {
    const { options, parts, edge } = this.#member;
    const id = hexId(clusterId);
    if (this.isYielding || options.ignoredClusters?.includes(id)) return;
    this.#yieldsTo = clusterId;
    const reason = `this cluster accepts no writes, because a founder is a member of cluster ${id}`;
    parts.fence.writeRejection = new EtcdError(GrpcCode.Unavailable, `etcdserver: ${reason}`);
    edge.manager!.yieldsTo = id;
    options.logger.error(reason, { remedy: "run: cairn ctl doctor" });
    this.#store({ yieldsTo: clusterId });
  }

  #store(stored: z.output<typeof STORED>): void {
    const { disk, dataDirectory } = this.#member.options;
    writeJsonFile(disk, `${dataDirectory}/member`, FILE, stored);
  }
}
