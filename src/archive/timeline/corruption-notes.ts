/**
 * Reads and removes the notes that `ArchiveFiles` leaves for corrupt objects. They decide what is listed as restorable,
 * and make the leader write a new base. A restore ignores them, so a false one loses nothing.
 */
import type { StoredObject } from "../../io/index.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { type Listing, notesOf } from "../format/names.ts";

/** Returns the names of the objects that have a note. */
export async function listCorrupt(archive: ArchiveFiles, timeline: string): Promise<Set<string>> {
  const notes = await archive.list(notesOf(timeline));
  return new Set(notes.map(({ name }) => objectOf(name)));
}

/** Returns a listing in which the corrupt objects are empty, so that they count as unusable. */
export function withCorrupt(listing: Listing, corrupt: ReadonlySet<string>): Listing {
  if (corrupt.size === 0) return listing;
  const emptied = <File extends StoredObject>(files: readonly File[]): File[] =>
    files.map((file) => (corrupt.has(file.name) ? { ...file, bytes: 0 } : file));
  const { logs, merged, parts } = listing;
  return { ...listing, logs: emptied(logs), merged: emptied(merged), parts: emptied(parts) };
}

/** Removes the notes of the objects for which `isVoid` returns true, as far as the store allows it. */
export async function removeNotes(
  archive: ArchiveFiles,
  timeline: string,
  isVoid: (name: string) => boolean | Promise<boolean>,
): Promise<void> {
  for (const { name } of await archive.list(notesOf(timeline))) {
    if (await isVoid(objectOf(name))) await archive.cleanUp([name]);
  }
}

function objectOf(note: string): string {
  return note.replace("/corrupt/", "/").replaceAll(".", "/");
}
