/** Keeps a watch of all keys on each member, and checks that none of them outlives a restore. */
import { latin1Text } from "../../../src/base/bytes.ts";
import type { Stage } from "../archive/stage.ts";
import { CLIENT_CONTEXT } from "../clients/client-call.ts";
import { createRequest } from "../clients/sim-watcher.ts";
import { SimStream } from "../clients/watch-stream.ts";
import type { Instance } from "../managed/instance.ts";

const REQUEST = { key: "key-", rangeEnd: "key.", startRevision: 0, filters: [], previous: false };

export class Watches {
  readonly #stage: Stage;
  readonly #onEvent: (key: string, revision: number) => void;
  /** Revision at which the watch of a member was created; infinite until the member has responded. */
  readonly #createdRevisions = new Map<Instance, number>();

  constructor(stage: Stage, onEvent: (key: string, revision: number) => void) {
    this.#stage = stage;
    this.#onEvent = onEvent;
  }

  /** Does nothing if the member has a watch. */
  open(instance: Instance): void {
    if (this.#createdRevisions.has(instance)) return;
    this.#createdRevisions.set(instance, Number.POSITIVE_INFINITY);
    const { world } = this.#stage;
    const host = { process: instance.process, services: instance.member!.services };
    const end = (): void => {
      stream.close();
      this.#createdRevisions.delete(instance);
    };
    const sent = ({ header, created, canceled, compact_revision, events }): void => {
      const revision = Number(header.revision);
      if (canceled) {
        if (Number(compact_revision) > 0) this.#stage.count("watch canceled as compacted");
        else
          this.#stage.report(
            "stale-watch",
            `${instance.machine.name} canceled a watch without a compaction`,
          );
        end();
        return;
      }
      if (created) this.#createdRevisions.set(instance, revision);
      this.checkResponse(instance, revision);
      for (const { kv } of events) this.#onEvent(latin1Text(kv.key), Number(kv.mod_revision));
    };
    const listener = { context: CLIENT_CONTEXT, sent, receive() {}, ended: end };
    const stream = new SimStream(world, host, world.random("watch"), () => 0, listener);
    // A failed stream ends at once for this check, although its client learns of that later.
    stream.fail = end;
    stream.end = end;
    stream.open(createRequest(REQUEST, false));
  }

  /** Called with the revision of each response of a member. */
  checkResponse(instance: Instance, revision: number): void {
    const created = this.#createdRevisions.get(instance) ?? Number.POSITIVE_INFINITY;
    if (revision <= created || !instance.isServing) return;
    const restored = instance.member!.state.membership.restores.last?.revision ?? 0;
    if (created >= restored || revision < restored) return;
    const message = `${instance.machine.name} responds at revision ${revision} beside a watch from ${created}`;
    this.#stage.report("stale-watch", message);
  }
}
