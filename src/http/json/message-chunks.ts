/**
 * Makes each JSON message exactly one chunk of an HTTP/1.1 body, as etcd does. Clients such as
 * etcd3gw and Net::Etcd parse every chunk as one document (etcd#11372). A chunk begins with its
 * size, so a large message is measured first, and is still rendered only while the client reads it.
 */
import type { Steps } from "../../base/budget.ts";
import type { ChunkSizes } from "../fetch/fetch-handler.ts";
import type { Texts } from "../fetch/streamed-response.ts";

/** Encoded size up to which a message is rendered in one step instead of being measured. */
export const UNMEASURED_BYTES_MAX = 4096;

/** Yields a message as one chunk. `size` measures the message, and is null for a small one. */
export function* asOneChunk(
  chunks: ChunkSizes,
  texts: Texts,
  size: Steps<number> | null,
): Generator<string, void> {
  if (size === null) {
    let text = "";
    for (const piece of texts) text += piece;
    chunks.announce(Buffer.byteLength(text));
    return yield text;
  }
  let step = size.next();
  for (; !step.done; step = size.next()) yield "";
  chunks.announce(step.value);
  yield* texts;
}
