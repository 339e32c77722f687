/** Passes an application to the cluster manager once the applicant has responded at its peer URL. */
import { callBackUrls, type Identity, isApplicant } from "../../self-managed/index.ts";
import type { Member } from "../../server/index.ts";
import {
  type PeerFinder,
  QUERY_TIMEOUT_MS,
  SLOW_QUERY_TIMEOUT_MS,
  type SurveyRequest,
} from "./survey.ts";

const APPLICANTS_MAX = 64;

export class CallBacks {
  readonly #member: Member;
  readonly #finder: PeerFinder;
  readonly #request: SurveyRequest;
  /** Start of the latest pending call, by the ID of the applicant. */
  readonly #pending = new Map<bigint, number>();
  /** Applicants that did not respond to their latest call. */
  readonly #unreachable = new Set<bigint>();

  constructor(member: Member, finder: PeerFinder, request: SurveyRequest) {
    this.#member = member;
    this.#finder = finder;
    this.#request = request;
  }

  /** Returns what the cluster is doing or waiting for, as far as this caller is concerned. */
  activityFor({ id, peerUrls }: Identity): string {
    const { node, edge } = this.#member;
    return node.isLeader() && this.#unreachable.has(id)
      ? `unable to reach this process at ${peerUrls.join(", ")}`
      : edge.manager!.activity();
  }

  async verify(applicant: Identity, activity: string | undefined): Promise<void> {
    const { state, edge, options } = this.#member;
    const { id } = applicant;
    const nowMs = options.clock.monotonicMs();
    const pendingMs = this.#pending.get(id);
    if (pendingMs === undefined && this.#pending.size >= APPLICANTS_MAX) return;
    // A call to an outdated address may hang, and must not delay the next one for long.
    if (pendingMs !== undefined && nowMs < pendingMs + QUERY_TIMEOUT_MS) return;
    this.#pending.set(id, nowMs);
    let isConfirmed = false;
    const call = async (url: string): Promise<void> => {
      const peer = await this.#finder.query(url, this.#request, SLOW_QUERY_TIMEOUT_MS);
      if (!isApplicant(applicant, peer)) return;
      isConfirmed = true;
      edge.manager!.noteApplicant(applicant, activity);
    };
    await Promise.all(callBackUrls(applicant, state.membership.members()).map(call));
    if (this.#pending.get(id) === nowMs) this.#pending.delete(id);
    if (this.#unreachable.size >= APPLICANTS_MAX) this.#unreachable.clear();
    if (isConfirmed) this.#unreachable.delete(id);
    else this.#unreachable.add(id);
  }
}
