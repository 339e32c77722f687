import type { KeyValue } from "../../../api/index.ts";
import { timeText } from "./moment.ts";

/** Formats the last deadline that a version had. */
export function deadlineText({ expires_ms, is_expiry_inferred }: KeyValue): string {
  if (expires_ms === undefined) return "none";
  return is_expiry_inferred ? "not recorded" : timeText(Math.floor(expires_ms / 1000));
}
