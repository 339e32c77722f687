import { bytesToHex, utf8 } from "../../base/bytes.ts";
import type { NewDigest } from "../../io/index.ts";

/** Returns a digest of the cluster's token in hex. One for one purpose is of no use for another. */
export function tokenDigest(newDigest: NewDigest, purpose: string, token: string): string {
  const digest = newDigest("sha256");
  digest.update(utf8(`cairn ${purpose}: ${token}`));
  return bytesToHex(digest.finish());
}
