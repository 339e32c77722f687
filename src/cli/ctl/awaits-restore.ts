import { EtcdError } from "../../api/index.ts";
import { AWAITING_RESTORE } from "../../base/error-texts.ts";
import type { Session } from "./session.ts";

/** Returns whether the cluster serves no keys because of --await-restore. */
export function awaitsRestore({ client, bounded }: Session): Promise<boolean> {
  return client.kv.range({ key: Uint8Array.of(0), serializable: true }, bounded).then(
    () => false,
    (error) => error instanceof EtcdError && error.message.includes(AWAITING_RESTORE),
  );
}
