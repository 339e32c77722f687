/** Verifies everything that a new program would read from a shared store, without writing to the bucket. */
import type { ArchiveFiles } from "../format/archive-files.ts";
import { ArchiveProblem, MissingObject } from "../format/archive-problem.ts";
import type { PageCheck } from "../restore/page-check.ts";
import { type Commit, HEAD, type Head, openHead, readSegment, startPosition } from "./head.ts";
import { downloadBase } from "./join.ts";

const ATTEMPTS_MAX = 5;
const WINDOW_BYTES = 8 << 20;

/** Returns the number of bytes that were verified. Throws ArchiveProblem for the first corrupt or missing object. */
export async function verifySharedStore(archive: ArchiveFiles, pages: PageCheck): Promise<number> {
  let head = await openHead(archive, await archive.read(HEAD));
  for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
    try {
      return (await verifyLog(archive, head)) + (await verifyBase(archive, head, pages));
    } catch (error) {
      const { generation } = head;
      head = await openHead(archive, await archive.read(HEAD));
      // A program that has written a base in the meantime may rightly have removed the object.
      if (!(error instanceof MissingObject) || head.generation === generation) throw error;
    }
  }
  throw new ArchiveProblem(`${archive.store.url} changes faster than it can be verified`);
}

async function verifyLog(archive: ArchiveFiles, head: Head): Promise<number> {
  let position = startPosition(head);
  let bytes = 0;
  const follow = (commits: readonly Commit[]): void => {
    for (const commit of commits) {
      for (const { length } of commit.commands) bytes += length;
      if (commit.previous === position.nonce) position = commit;
    }
  };
  for (const segment of head.segments) follow(await readSegment(archive, head, segment));
  follow(head.tail);
  if (position.nonce === head.tail.at(-1)!.nonce) return bytes;
  throw new ArchiveProblem(`the log is corrupt: it has a gap after commit ${position.sequence}`);
}

async function verifyBase(archive: ArchiveFiles, head: Head, pages: PageCheck): Promise<number> {
  const base = head.bases.at(-1);
  if (base === undefined) return 0;
  pages.begin();
  await downloadBase(archive, head, WINDOW_BYTES, (part, offset) => pages.write(part, offset));
  const corruption = await pages.finish();
  if (corruption === null) return base.bytes;
  throw new ArchiveProblem(`the base ${base.id} is corrupt: ${corruption}`);
}
