import { type CallContext, errPermissionDenied } from "../../api/index.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { MemberView } from "../../http/index.ts";
import type { EdgeParts } from "../network/edge-parts.ts";

const OPEN_END = new Uint8Array([0]);

/** Returns the keys that a caller may use, or null unless the caller is a valid user without the root role. */
export function callerRanges(
  { access, state: { auth } }: EdgeParts["member"],
  context: CallContext,
): ReturnType<MemberView["rangesOf"]> {
  if (!access.isOn() || access.refuse(context, "root") !== errPermissionDenied) return null;
  const user = access.userName(context);
  return {
    readable: auth.readableWithin(user, EMPTY_BYTES, OPEN_END),
    writable: auth.writableRanges(user),
  };
}
