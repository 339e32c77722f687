/** The lists of methods that the server and its listeners share. `MethodRow.isRead` marks all other reads. */
import type { MethodName } from "./method.ts";

/** Methods that read keys or their history. Their requests have the field `serializable`. */
export const KEY_READS: readonly MethodName[] = [
  "Range",
  "RangeStream",
  "KeyHistory",
  "RevisionAt",
];

/** Methods that may wait without end, either for their client's next request or for other clients' writes. */
const ENDLESS: readonly MethodName[] = ["Watch", "LeaseKeepAlive", "Lock", "Campaign", "Observe"];

/** Also accepts the methods of gRPC's health service, whose Watch is endless too. */
export function isEndless({ name }: { readonly name: string }): boolean {
  return ENDLESS.includes(name as MethodName);
}
