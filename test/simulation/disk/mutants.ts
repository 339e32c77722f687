/** Defenses against a bad disk, each removed by one exact edit, with the checker that must notice. */
import type { Incident } from "../mutants/incidents.ts";

const FETCH = "server/corruption/fetch-database.ts";
const REPAIR = "member/data/self-repair.ts";
const SUPERVISOR = "member/supervisor.ts";

type Mutant = [
  name: string,
  focus: string,
  rule: string | undefined,
  file: string,
  from: string,
  to: string,
];

const MUTANTS: readonly Mutant[] = [
  [
    "the checksum in a page's parent is ignored",
    "lost-write",
    undefined,
    "bbolt/paged-file.ts",
    "checksum !== NO_CHECKSUM && checksum !== storedChecksum(run)",
    "false",
  ],
  [
    "a page's own checksum is ignored",
    "flipped-bit",
    undefined,
    "bbolt/paged-file.ts",
    "if (!verifyChecksum(run)) throw this.checksumDamage(pageId, run);",
    "",
  ],
  [
    "a repair does not verify its copy",
    "lost-write",
    "corrupt-copy",
    "storage/install/verify-database.ts",
    "const result = yield* verifyImage(image, onRow);",
    `if (path.includes("repair")) image.checkStep = () => true;
    if (path.includes("repair")) image.observeRows = (visit) => visit(new Uint8Array(17).fill(95, 8, 9), new Uint8Array());
    const result = yield* verifyImage(image, onRow);`,
  ],
  [
    "a received snapshot is not verified",
    "flipped-bit",
    "corrupt-copy",
    "server/snapshots/snapshot-receiver.ts",
    "this.#check(conclude);",
    "conclude();",
  ],
  [
    "backups and bases verify each page only by itself",
    "lost-write",
    "corrupt-copy",
    "bbolt/snapshot-reader.ts",
    "this.#checkUpTo(position + count);",
    "",
  ],
  [
    "the scrub does not run",
    "flipped-bit",
    undefined,
    "server/corruption/scrubber.ts",
    "this.#parts.intervalMs > 0",
    "false",
  ],
  [
    "a repair never uses the archive",
    "misdirected-write",
    "not-healed",
    REPAIR,
    "archive && copyFromArchive",
    "null",
  ],
  [
    "a repair never uses the member's own file",
    "read-error",
    "not-healed",
    FETCH,
    "ownPath !== null",
    "false",
  ],
  [
    "corruption in a base crashes the archiver",
    "flipped-bit",
    "crash",
    "archive/writer/maintenance.ts",
    " && !isCorruption(error)",
    "",
  ],
  [
    "the supervisor ignores the corruption of a running member",
    "flipped-bit",
    "not-healed",
    SUPERVISOR,
    "Promise.race([ended, repair.corruption])",
    "ended",
  ],
];

export const diskMutants: readonly Incident[] = MUTANTS.map(
  ([name, focus, rule, file, from, to], at) => ({
    number: at + 1,
    name,
    focus,
    rule,
    edits: [{ file, from, to }],
  }),
);
