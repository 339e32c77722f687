/** Converts the parameters with which the writes of the HTTP API set an expiry. */
import type { PutRequestInit, PutResponse } from "../../api/index.ts";
import { concatBytes, utf8 } from "../../base/bytes.ts";
import { expiryAfter, type PutExpiry } from "../../client/index.ts";
import { Refusal } from "./answers.ts";
import type { Call } from "./operation.ts";

interface ExpiryParameters {
  readonly ttl?: number | undefined;
  readonly lease?: bigint | undefined;
  readonly "keep-ttl"?: string | boolean | undefined;
}

export type ExpiryParser = (given: ExpiryParameters) => PutExpiry;

export const TTL_TEXT = "Time to live. The key is deleted when this time has passed.";
export const KEEP_TTL_TEXT = "Keep the expiry that the key has. The key must exist.";

/** Returns a function that converts the parameters of each put of a request, in order. */
export async function expiryParser({ idempotencyKey, name, body }: Call): Promise<ExpiryParser> {
  let nextId: bigint | undefined;
  if (idempotencyKey !== undefined) {
    // A repeat must make the same write, so its lease IDs are derived from the request.
    const head = utf8(`${idempotencyKey}\n${name.length}\n`);
    const request = concatBytes([head, name, body]) as Uint8Array<ArrayBuffer>;
    const digest = new DataView(await crypto.subtle.digest("SHA-256", request));
    nextId = (digest.getBigUint64(0) >> 2n) | 1n;
  }
  return ({ ttl, lease, "keep-ttl": keep = false }) => {
    if (keep !== false && (ttl !== undefined || lease !== undefined)) {
      throw new Refusal(400, "keep-ttl cannot be combined with ttl or lease");
    }
    if (ttl === undefined) return { lease, ignore_lease: keep !== false };
    if (lease !== undefined) throw new Refusal(400, "ttl and lease are mutually exclusive");
    // The TTL is part of the ID, so that a request with another TTL never finds the lease of an earlier one.
    return expiryAfter(ttl, nextId && nextId++ + (BigInt(Math.ceil(ttl)) << 16n));
  };
}

/** Returns the lease of a put with a TTL, and the TTL in whole seconds. */
export function leaseResultOf(
  put: PutRequestInit,
  { lease = put.lease! }: PutResponse,
): { lease: string; ttl: number } {
  return { lease: lease.toString(16), ttl: Math.ceil(put.ttl_ms! / 1000) };
}
