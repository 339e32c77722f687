/**
 * Serves one Observe call. It sends the current leader's key, then each new value of that key, then
 * the next leader's key, and never ends by itself.
 */
import {
  EtcdError,
  errContextCanceled,
  type LeaderResponseInit,
  RelayedError,
  type StreamCall,
} from "../../api/index.ts";
import { CompactedHistoryError, observeLeader } from "../../client/index.ts";
import { type RecipeParts, serveRecipe } from "./serve-recipe.ts";

/** etcd gives no reason either. */
const CLOSED_EARLY = "election: observe closed early";

export function observeLeaders(
  parts: RecipeParts,
  prefix: Uint8Array,
  call: StreamCall<LeaderResponseInit>,
): void {
  let onRoom = () => {};
  call.onDrain(() => onRoom());
  serveRecipe(parts, call, async (client, signal) => {
    signal.addEventListener("abort", () => onRoom());
    /** Resolves once the client can receive more. */
    const send = async (response: LeaderResponseInit): Promise<void> => {
      if (signal.aborted) throw errContextCanceled;
      const room = Promise.withResolvers<void>();
      onRoom = room.resolve;
      if (!call.send(response)) await room.promise;
    };
    for (;;) {
      try {
        await observeLeader(client, prefix, signal, send);
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        if (signal.aborted) throw errContextCanceled;
        // The missed events were compacted, but the current leader can still be found.
        if (!(error instanceof CompactedHistoryError)) throw new RelayedError(error, CLOSED_EARLY);
      }
    }
  });
}
