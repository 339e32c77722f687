/** What `undelete` and `restore --at` are asked to write back. */
import type { KeyRange } from "../../../base/bytes.ts";
import type { Moment } from "./moment.ts";

export interface UndeleteOptions {
  /** A restore also checks its result, and its messages name none of the flags of `undelete`. */
  readonly command: "undelete" | "restore";
  /** The key or the prefix, as the user wrote it. */
  readonly key: string;
  readonly isPrefix: boolean;
  readonly range: KeyRange;
  /** The state whose keys are written back. */
  readonly moment: Moment;
  /** The last revision that is undone, or null if all later ones are. */
  readonly revert: number | null;
  readonly overwrite: boolean;
  readonly exact: boolean;
  readonly withExpired: boolean;
}

/** Returns whether the command also deletes keys. */
export function deletesKeys({ exact, revert }: UndeleteOptions): boolean {
  return exact || revert !== null;
}
