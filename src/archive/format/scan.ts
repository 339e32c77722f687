/**
 * Reads listings page by page, because a month of a busy cluster has hundreds of thousands of objects. Nothing here
 * depends on the order in which a store lists them.
 */
import { budget, type Steps } from "../../base/budget.ts";
import { paced, pagesOf, type StoredObject } from "../../io/index.ts";
import type { ArchiveFiles } from "./archive-files.ts";
import {
  type Folder,
  type Listing,
  nameBefore,
  type Place,
  parseListing,
  placeOf,
} from "./names.ts";

type Visitor<Result> = (place: Place, object: StoredObject) => Result;

/**
 * Visits the objects in some folders of a timeline, or all of its objects if `folders` is null. With `from`, it skips
 * those whose first number is lower.
 */
export async function visitObjects(
  { store, tools }: ArchiveFiles,
  timeline: string,
  folders: readonly Folder[] | null,
  visit: Visitor<void>,
  from: number = 0,
): Promise<void> {
  function* visitPage(page: readonly StoredObject[]): Steps<void> {
    for (const object of page) {
      visit(placeOf(object), object);
      budget.spendItem(object.name.length);
      if (budget.isSpent()) yield;
    }
  }
  for (const folder of folders ?? [null]) {
    const prefix = folder === null ? `${timeline}/` : `${timeline}/${folder}/`;
    const after = folder === null || from === 0 ? "" : nameBefore(timeline, folder, from);
    for await (const page of pagesOf(store, prefix, after)) await paced(tools, visitPage(page));
  }
}

/** Like `visitObjects`, and returns the objects for which `keep` returns true. */
export async function scan(
  archive: ArchiveFiles,
  timeline: string,
  folders: readonly Folder[] | null,
  keep: Visitor<boolean>,
  from: number = 0,
): Promise<Listing> {
  const kept: StoredObject[] = [];
  const visit: Visitor<void> = (place, object) => {
    if (keep(place, object)) kept.push(object);
  };
  await visitObjects(archive, timeline, folders, visit, from);
  kept.sort((one, other) => (one.name < other.name ? -1 : 1));
  return paced(archive.tools, parseListing(kept));
}
