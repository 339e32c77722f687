/** Shows the sizes in a tree, which the member estimates for a prefix with many keys. */
import { byteSizeText } from "../../../base/byte-size.ts";
import type { TreeEntry } from "../state/keys.ts";

export function sizeText({
  bytes = 0,
  isEstimate,
}: Pick<TreeEntry, "bytes" | "isEstimate">): string {
  return isEstimate ? `${byteSizeText(bytes)} (estimated)` : byteSizeText(bytes);
}

export function EstimateNote() {
  return (
    <p class="note">
      An estimate comes from a sample of the keys, so it can be far off if a few values are much
      larger than the rest.
    </p>
  );
}
