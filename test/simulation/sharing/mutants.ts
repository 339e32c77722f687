/** Edits that each remove a part of an invariant of the shared log, with the test that must then fail. */
const LOG = "archive/shared/shared-log.ts";
const SEQUENCER = "server/sharing/sequencer.ts";

const MUTANTS = [
  [
    "1: programs that alternate",
    LOG,
    "if (this.#seen.monotonicMs > timeMs)",
    "if (this.isRecent())",
  ],
  [
    "2: a write that is rejected",
    LOG,
    "// A rejection proves nothing",
    "this.#attempts.clear(); //",
  ],
  ["3: a write whose outcome", SEQUENCER, "if (!isSent) queue.fail", "queue.fail"],
  ["3: a write that was not sent", SEQUENCER, "calls.failAll(unsent)", "calls.failAll(unknown)"],
  ["4: a base is dropped if another one", LOG, " || !mayRefer(this.#head, upload)", ""],
  [
    "4: a base is dropped if another one",
    LOG,
    "!mayRefer(head, this.#base.upload)",
    "head.bases.at(-1)?.id === this.#base.upload.id",
  ],
  ["4: a segment is dropped", LOG, " || !mayRefer(head, this.#segment)", ""],
  [
    "5: nothing is removed",
    LOG,
    "this.#base = { upload, settle };",
    "this.#base = { upload, settle }; settle(withBase(this.#head, upload));",
  ],
  [
    "5: an upload of the new",
    "archive/shared/retention.ts",
    "generationOf(id) < head.generation && ",
    "",
  ],
  [
    "counts from its call",
    "server/sharing/waiting-calls.ts",
    "return hasPuts &&",
    "return false &&",
  ],
  ["counts from its call", LOG, "DATE_PRECISION_MS = 1000", "DATE_PRECISION_MS = 0"],
  [
    "counts from its call",
    LOG,
    "earliestMs: (): number => this.#seen.dateMs",
    "earliestMs: () => this.#archive.clock.wallMs()",
  ],
  ["7: a program stops if an older", LOG, "commit.previous !== this.#position.nonce", "false"],
  [
    "7: a program stops if an older",
    LOG,
    "head.tail.at(-1)!.nonce !== this.#position.nonce",
    "false",
  ],
  [
    "7: a program does not join",
    "member/archive/shared-start.ts",
    "head.store !== joined.store",
    "false",
  ],
  ["7: a program stops if its state", LOG, "state !== last.state", "false"],
];

const FALSE_CONDITIONS = [
  ["8a: a condition", SEQUENCER, "if (!this.#log.hasReached(waiting.arrivedMs)) return false;", ""],
  ["8b: a transaction", LOG, "hasDemand(this.#attempts.size === 0)", "hasDemand(true)"],
  [
    "8c: a condition",
    SEQUENCER,
    "waiting.needsCommitAt = node.lastIndex();\n        return true;",
    "continue;",
  ],
  ["8d: a condition", SEQUENCER, "isSettled && !isDue", "isSettled"],
  ["8e: a repeated", SEQUENCER, " || command.idempotency !== null", ""],
  [
    "8e: another program's alarm",
    SEQUENCER,
    "alarmGate(alarms, command, request) !== null",
    "false",
  ],
];

const DEADLINES = [
  ["9: a write whose request", SEQUENCER, "timeoutError(!isSent)", "timeoutError(true)"],
  [
    "9: a write that is reported",
    SEQUENCER,
    "this.#remove(waiting);\n      parts.queue.fail(id,",
    "parts.queue.fail(id,",
  ],
];

export const sharingMutants = [
  ...MUTANTS.map((row) => ["invariants", ...row]),
  ...FALSE_CONDITIONS.map((row) => ["false-conditions", ...row]),
  ...DEADLINES.map((row) => ["deadlines", ...row]),
].map(([suite, name, file, from, to], at) => ({
  number: at + 1,
  name: `${file} lacks ${from}`,
  test: { file: `test/simulation/sharing/${suite}.test.ts`, name },
  edits: [{ file, from, to }],
}));
