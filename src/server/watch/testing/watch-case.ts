/**
 * Defines a test case for watches: the steps of clients, and the responses that each of them must
 * see.
 */
import type { WatchCreateRequestInit } from "../../../api/index.ts";

export type WatchStep = {
  readonly sees: readonly string[];
} & (
  | { readonly put: readonly [key: string, value: string] }
  /** A put of `valueBytes` times "x". */
  | { readonly fill: readonly [key: string, valueBytes: number] }
  /** All in one transaction: [key, value] puts, [key] deletes. */
  | { readonly txn: readonly (readonly [string] | readonly [string, string])[] }
  | { readonly delete: string }
  | { readonly compact: number }
  | { readonly create: WatchCreateRequestInit }
  | { readonly cancel: number | bigint }
  | { readonly progress: true }
);

export interface WatchCase {
  readonly name: string;
  readonly steps: readonly WatchStep[];
}
