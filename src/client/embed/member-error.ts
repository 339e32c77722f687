import { shareAcrossCopies } from "../../base/shared-class.ts";

/** The member failed to start or exited unexpectedly. The message contains the member's own error. */
export class MemberError extends Error {
  static {
    shareAcrossCopies(MemberError, "MemberError");
  }

  override name = "MemberError";
  /** "REPLACED" if another instance has taken over the member's archive. */
  code: "EXITED" | "REPLACED" = "EXITED";
}
