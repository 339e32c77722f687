import { shareAcrossCopies } from "../../base/shared-class.ts";

/** The member failed to start, exited unexpectedly, or cannot archive. The message contains the member's own error. */
export class MemberError extends Error {
  static {
    shareAcrossCopies(MemberError, "MemberError");
  }

  override name = "MemberError";
  /** "REPLACED" if another instance has taken over the member's archive, and "ARCHIVE" for the errors of `onError`. */
  code: "EXITED" | "REPLACED" | "ARCHIVE" = "EXITED";
}
