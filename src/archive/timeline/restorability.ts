/** Finds missing objects of a timeline from its listing, without reading them. */
import { bytesToHex } from "../../base/bytes.ts";
import type { StoredObject } from "../../io/index.ts";
import { HEADER_BYTES } from "../format/envelope.ts";
import type { Base } from "../format/manifests.ts";
import type { Listing } from "../format/names.ts";
import { logAfter } from "./log-files.ts";

/** Returns whether an object is too short to have any content. */
export function isEmptyObject({ bytes }: StoredObject): boolean {
  return bytes <= HEADER_BYTES;
}

/** The listing must include the parts of the base. */
export function hasAllParts({ parts }: Listing, { mark, digests, index }: Base): boolean {
  const own = parts.filter((part) => part.index === mark.index && !isEmptyObject(part));
  const listed = new Set(own.map(({ name }) => name.slice(name.lastIndexOf("/") + 1)));
  return [...digests, ...index.digests].every((digest) => listed.has(bytesToHex(digest)));
}

/** Returns why the log up to object `last` cannot be restored from a base, or null if it can. */
export function findMissing(listing: Listing, base: Base | null, last: number = 0): string | null {
  if (base === null) return "there is no copy of the database";
  if (!hasAllParts(listing, base)) return `parts of base ${base.mark.index} are missing or corrupt`;
  const { files, gap } = logAfter(listing, base.logNumber);
  if (gap !== null) return gap.message;
  const empty = files.find(isEmptyObject);
  if (empty !== undefined) return `${empty.name} is truncated or corrupt`;
  const reached = files.at(-1)?.last ?? base.logNumber;
  return reached < last ? `log objects ${reached + 1} to ${last} are missing` : null;
}
