import type { StoreTarget } from "../index.ts";
import { type ConnectOptions, connect, type Kv } from "../public/index.ts";

/** The client is a separate bundle that exports only its public API, so the target takes the place of the URLs. */
export function connectStore(target: StoreTarget, options?: ConnectOptions): Kv {
  return connect(target as never, options);
}
