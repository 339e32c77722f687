/** Stores the option `history` of `open` as the store's setting `auto-compaction-retention`. */
import { scanDurationMs } from "../../base/duration.ts";
import { warnOnce } from "../index.ts";
import type { Kv } from "../public/index.ts";
import { MemberError } from "./member-error.ts";

const MODE = "auto-compaction-mode";
const RETENTION = "auto-compaction-retention";
const HOUR_MS = 3_600_000;
const CALL = { timeoutMs: 30_000 };

/**
 * Throws MemberError if that would remove history on which another program may rely. `isShared` returns whether
 * another program has the store open.
 */
export async function setHistory(
  { etcd }: Kv,
  history: string,
  isShared: () => boolean,
): Promise<void> {
  const { settings } = await etcd.settingList({}, CALL);
  const inEffect = (name: string): string => {
    const { value, flag } = settings.find((setting) => setting.name === name)!;
    return value || flag;
  };
  const retention = inEffect(RETENTION);
  const isPeriodic = inEffect(MODE) !== "revision";
  const isCount = /^\+?\d+$/.test(retention);
  const currentMs = isCount ? Number(retention) * HOUR_MS : Number(scanDurationMs(retention));
  // A number of revisions may cover any time.
  const keepsRevisions = !isPeriodic && isCount && currentMs > 0;
  const historyMs = Number(scanDurationMs(history));
  if (isPeriodic && historyMs === currentMs) return;
  const isShorter = keepsRevisions || historyMs < currentMs;
  const before = isCount ? `${retention}${isPeriodic ? "h" : " revisions"}` : retention;
  if (isShorter && isShared()) {
    throw new MemberError(
      `cannot shorten the store's history from ${before} to ${history} while another program has it open. ` +
        'Omit the option "history", or close the other programs first',
    );
  }
  await etcd.settingSet({ name: RETENTION, value: history }, CALL);
  if (!isPeriodic) await etcd.settingSet({ name: MODE, value: "periodic" }, CALL);
  if (isShorter) warnOnce(`the store's history was shortened from ${before} to ${history}`);
}
