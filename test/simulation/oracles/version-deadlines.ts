/** Checks that each replaced version keeps its last deadline for exactly as long as the version is retained. */
import { decodeKeyValue } from "../../../src/api/index.ts";
import { latin1Bytes, latin1Text } from "../../../src/base/bytes.ts";
import { LeaseRule } from "../../../src/state/lease/index.ts";
import type { ReplicatedState } from "../../../src/state/machine/index.ts";
import type { Violation } from "../checkers/violations.ts";
import type { Transition } from "./deadline-oracle.ts";

/** Rows of the bucket `meta` that have this prefix continue with the revision that has replaced the version. */
const ROW_PREFIX = "cairnExp";
const REVISION_BYTES = 6;

export class VersionDeadlines {
  /** Number of deadlines in responses that were compared. */
  checkedCount = 0;
  /** By key and revision of the version. */
  readonly #replaced = new Map<string, { deadlineMs: number; replacedMs: number }>();

  /** Called when any member applies a command for the first time. */
  applied(transition: Transition, { store }: ReplicatedState, nowMs: number): void {
    const { before, revisionBefore, revision } = transition;
    if (revision === revisionBefore) return;
    for (const { deadlineMs, rule, keys } of before.values()) {
      for (const key of rule === LeaseRule.plain ? [] : keys) {
        const [old, current] = [revisionBefore, revision].map((at) => {
          const record = store.recordAt(latin1Bytes(key), at);
          return record && decodeKeyValue(record).mod_revision;
        });
        if (old !== current) this.#replaced.set(`${key}@${old}`, { deadlineMs, replacedMs: nowMs });
      }
    }
  }

  /** Checks the records of a linearizable range that has asked for their deadlines. */
  checkRange(records: readonly Uint8Array[], calledMs: number): Violation | null {
    for (const record of records) {
      const { key, mod_revision, lease, expires_ms = 0 } = decodeKeyValue(record);
      const version = `${latin1Text(key)}@${mod_revision}`;
      const replaced = this.#replaced.get(version);
      if (lease !== 0n && (replaced === undefined || replaced.replacedMs >= calledMs)) continue;
      const deadlineMs = replaced?.deadlineMs ?? 0;
      if (deadlineMs > 0) this.checkedCount++;
      if (expires_ms === deadlineMs) continue;
      const message = `${version} has the deadline ${expires_ms} instead of ${deadlineMs}`;
      return { rule: "version-deadline", message };
    }
    return null;
  }
}

/** Returns the revisions that have replaced the versions whose deadlines a database stores. */
export function replacingRevisions({ database }: ReplicatedState): number[] {
  const revisions: number[] = [];
  database.forEach("meta", (key) => {
    if (!latin1Text(key).startsWith(ROW_PREFIX)) return;
    revisions.push(Buffer.from(key).readUIntBE(ROW_PREFIX.length, REVISION_BYTES));
  });
  return revisions;
}
