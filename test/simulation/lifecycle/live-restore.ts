/** Restores a running cluster as `cairn ctl restore` does, and tells the model what the responses promise. */
import { decodeKeyValue, EtcdError, type RestoreMoment } from "../../../src/api/index.ts";
import { latin1Text } from "../../../src/base/bytes.ts";
import { openTestDatabase } from "../../../src/database/testing/open-test-database.ts";
import { FaultDisk } from "../../../src/io/testing/fault-disk.ts";
import type { Instance } from "../managed/instance.ts";
import { DATABASE_PATH } from "./corruption.ts";
import type { Attempt, History } from "./history.ts";

const REQUEST_MS = 10_000;
const POLL_MS = 20;
const CHUNK_BYTES = 1 << 18;

/** A state in the cluster's archive, as `--at` selects it. */
export interface Source {
  readonly kind: string;
  readonly moment: RestoreMoment;
  readonly keys: ReadonlySet<string>;
  /** Keys that the state may have too, because nobody has seen whether their writes took effect. */
  readonly uncertainKeys?: readonly string[];
}

function keysIn(bytes: Uint8Array): Set<string> {
  const disk = new FaultDisk();
  const file = disk.open("db", { create: true });
  file.writeAt(bytes, 0, bytes.length, 0);
  file.close();
  const keys = new Set<string>();
  const database = openTestDatabase(disk);
  database.forEach("key", (_, value) => keys.add(latin1Text(decodeKeyValue(value).key)));
  database.close();
  return new Set([...keys].filter((key) => key.startsWith("key-")));
}

/**
 * Without a source, the member's database file serves as a snapshot. Returns the error, or null after a success.
 * A command that `isKilled` ends at `untilMs` or at its question, and leaves its restore behind.
 */
export async function restoreLive(
  instance: Instance,
  history: History,
  source: Source | null,
  untilMs: number,
  isKilled = false,
): Promise<string | null> {
  const { site, process, disk } = instance;
  const { stage } = site;
  const member = instance.member!;
  const { restores } = member.edge;
  let lastError = "the member does not respond";
  const request = (action) => {
    const response = new Promise((resolve, reject) => {
      const fail = (error: Error): void => {
        stage.world.note(`restore: ${action.action} failed: ${error.message}`);
        lastError = error.message;
        if (error instanceof EtcdError) resolve(undefined);
        else reject(error);
      };
      process.input(1, () => void restores.request(action).then(resolve, fail));
    });
    return stage.within(REQUEST_MS, response);
  };
  const bytes = disk.contents(DATABASE_PATH).slice();
  const attempt: Attempt = { source: source ?? { keys: keysIn(bytes) }, id: "", outcome: "old" };
  history.attempt = attempt;
  // The source lacks this write, so the two states always differ.
  await history.write(instance);
  let status = await request({
    action: "begin",
    source: source?.moment ?? { sizeBytes: bytes.length },
    keepLeases: false,
  });
  const id = status?.id ?? "";
  attempt.id = id;
  while (status !== undefined && status.phase !== "failed" && stage.nowMs < untilMs) {
    if (status.phase === "done") {
      // Without an archive, or with a warning, an accepted loss may still include the restore.
      attempt.outcome = "restored";
      attempt.isArchived = status.hasArchive && status.warnings.length === 0;
      for (const warning of status.warnings) stage.world.note(`restore warns: ${warning}`);
      history.isRestoreUnarchived = status.hasArchive && !attempt.isArchived;
      stage.count(`restored: ${source?.kind ?? "snapshot"}`);
      return null;
    }
    if (status.phase === "uploading") {
      const offset = status.doneBytes;
      status = await request({
        action: "upload",
        id,
        offset,
        chunk: bytes.subarray(offset, offset + CHUNK_BYTES),
      });
    } else if (status.phase === "ready") {
      if (isKilled) break;
      attempt.outcome = "either";
      status = await request({ action: "commit", id, withUsers: false });
    } else {
      await stage.sleep(POLL_MS);
      status = await request({ action: "status", id });
    }
  }
  const error = status === undefined ? lastError : (status.error ?? `it is still ${status.phase}`);
  if (id !== "" && !isKilled) await request({ action: "abandon", id });
  return error;
}
