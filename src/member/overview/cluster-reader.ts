/**
 * Describes the cluster. A start needs only this file; the others are loaded with the first
 * request.
 */

import type { ClusterOverview } from "../../api/answers/index.ts";
import { type CallContext, EtcdError } from "../../api/index.ts";
import type { TopCaller } from "../../http/index.ts";
import type { EdgeParts } from "../network/edge-parts.ts";
import type { ClusterView } from "./cluster-view.ts";
import { ExitNotices } from "./exit-notices.ts";

const STATE_QUESTION = "member-state";

export class ClusterReader {
  readonly #parts: EdgeParts;
  readonly #exits: ExitNotices;
  /** NaN while this member does not lead. */
  #ledSinceMs = Number.NaN;
  #view: Promise<ClusterView> | null = null;

  constructor(parts: EdgeParts) {
    this.#parts = parts;
    this.#exits = new ExitNotices(parts);
    const { member, clock } = parts;
    member.answerPeers(STATE_QUESTION, async (_from, _body, respond) =>
      respond(await (await this.#load()).answer()),
    );
    member.state.node.onLeadership(({ isLeading }) => {
      if (!isLeading) this.#ledSinceMs = Number.NaN;
      else if (Number.isNaN(this.#ledSinceMs)) this.#ledSinceMs = clock.monotonicMs();
    });
  }

  async read(caller: TopCaller): Promise<ClusterOverview | EtcdError> {
    return (await this.#load()).read(caller);
  }

  /** Returns the variable `reports` of /debug/vars, if it is asked for by a caller who may read /cluster. */
  async variables(
    query: URLSearchParams,
    context: () => CallContext | EtcdError,
    checked?: Promise<unknown>,
  ): Promise<{ reports?: unknown }> {
    if (!query.has("reports")) return {};
    const { access } = this.#parts.member;
    const caller = context();
    if (caller instanceof EtcdError || (access.isOn() && access.refuse(caller, "root") !== null))
      return {};
    return { reports: await (await this.#load()).reports(query.get("reports") === "all", checked) };
  }

  #load(): Promise<ClusterView> {
    this.#view ??= import("./cluster-view.ts").then(
      ({ ClusterView: View }) =>
        new View(this.#parts, STATE_QUESTION, () => this.#ledSeconds(), this.#exits),
    );
    return this.#view;
  }

  #ledSeconds(): number | null {
    const ledMs = this.#parts.clock.monotonicMs() - this.#ledSinceMs;
    return Number.isNaN(ledMs) ? null : Math.round(ledMs / 1000);
  }
}
