/**
 * Finds a member's data that were copied one level too high or too low. The member would start
 * without them, as an empty one, and nobody would notice before clients miss their keys.
 */
import { existsSync, readdirSync } from "node:fs";
import { dirname, join, resolve } from "node:path";

const DATABASE = join("snap", "db");

/** Returns what to do about misplaced data, or null if the directory is in order or empty. */
export function misplacedMember(directory: string): string | null {
  if (holdsMember(directory)) return null;
  if (existsSync(join(directory, DATABASE))) {
    const parent = dirname(resolve(directory));
    if (holdsMember(parent))
      return `${directory} is inside the data directory ${parent}; use ${parent} instead`;
    return (
      `${directory} contains files that belong in a subdirectory named member. Move them into ` +
      join(directory, "member")
    );
  }
  const below = onlyEntry(directory);
  if (below === null || !holdsMember(below)) return null;
  return `${directory} contains no member data, but ${below} does. Use that directory, or an empty one`;
}

function holdsMember(directory: string): boolean {
  const member = join(directory, "member");
  return existsSync(join(member, DATABASE)) || existsSync(join(member, "wal"));
}

/** A directory with more in it may be one that several programs share. */
function onlyEntry(directory: string): string | null {
  if (!existsSync(directory)) return null;
  const names = readdirSync(directory).filter((name) => !OF_OTHERS.has(name));
  return names.length === 1 ? join(directory, names[0]!) : null;
}

/** Volumes begin with the first one. The others are copies that a start itself set aside. */
const OF_OTHERS = new Set(["lost+found", "member.replaced", "restored-copy"]);
