/**
 * Lets the clients of this member wait in the lines of locks and elections.
 *
 * Finding the key before one's own takes a scan of the whole line, so a line of 10,000 clients would
 * cost the square of that to build. But it is correct to wait for any older key first. A newcomer
 * therefore waits for the client that joined through this member before it, and scans only once that
 * one has left. If many clients wake at once, only a few of them scan at a time.
 */
import type { RangeRequestInit, RangeResponse, ResponseHeader } from "../../api/index.ts";
import { latin1Text } from "../../base/bytes.ts";
import { type EtcdClient, type Place, untilDeleted, waitForTurn } from "../../client/index.ts";

/** Maximum number of concurrent scans of one line. */
const SCANS_MAX = 4;

class Line {
  /** Place of the client that joined last. */
  latest: Place | null = null;
  waiterCount = 0;
  #scanCount = 0;
  /** Functions that start the scans that wait. */
  readonly #queued: (() => void)[] = [];

  async scan(run: () => Promise<RangeResponse>): Promise<RangeResponse> {
    if (this.#scanCount < SCANS_MAX) this.#scanCount++;
    else await new Promise<void>((start) => this.#queued.push(start));
    try {
      return await run();
    } finally {
      const next = this.#queued.shift();
      if (next === undefined) this.#scanCount--;
      else next();
    }
  }
}

export class WaitingLines {
  /** Lines in which a client of this member waits, by prefix. */
  readonly #lines = new Map<string, Line>();

  /**
   * Waits until the place is first in the line. Returns the header of its creation, or a later one if it had to wait.
   * Returns null if the place was lost in the meantime, for example because its lease expired.
   */
  async waitUntilFirst(
    client: EtcdClient,
    place: Place,
    signal: AbortSignal,
  ): Promise<ResponseHeader | null> {
    const hasWaited = await this.#waitForTurn(client, place, signal);
    // Even without a wait, the key may have been deleted before the line was scanned.
    const { header, kvs } = await client.kv.range({ key: place.key, keys_only: true }, { signal });
    if (kvs[0]?.create_revision !== place.revision) return null;
    return hasWaited ? header! : place.header;
  }

  /** Waits until no older key is in the line. Returns true if it had to wait. */
  async #waitForTurn(client: EtcdClient, place: Place, signal: AbortSignal): Promise<boolean> {
    const name = latin1Text(place.prefix);
    const line = this.#lines.get(name) ?? new Line();
    this.#lines.set(name, line);
    const { latest } = line;
    if (latest === null || latest.revision < place.revision) line.latest = place;
    line.waiterCount++;
    try {
      const hasWaited = latest !== null && (await waitIfOlder(client, latest.key, place, signal));
      const scan = (request: RangeRequestInit): Promise<RangeResponse> =>
        line.scan(() => client.kv.range(request, { signal }));
      return (await waitForTurn(client, place, { signal }, scan)) || hasWaited;
    } finally {
      if (--line.waiterCount === 0) this.#lines.delete(name);
    }
  }
}

/** Waits for the deletion of the key if it is before the place in the line. Returns whether it was. */
async function waitIfOlder(
  client: EtcdClient,
  key: Uint8Array,
  place: Place,
  signal: AbortSignal,
): Promise<boolean> {
  const { header, kvs } = await client.kv.range({ key, keys_only: true }, { signal });
  if (kvs.length === 0 || kvs[0]!.create_revision >= place.revision) return false;
  await untilDeleted(client, key, header!.revision + 1, { signal });
  return true;
}
