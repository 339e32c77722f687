/** `undelete`: writes keys again that were deleted since a moment. */

import type { KeyRange } from "../../base/bytes.ts";
import { badArguments, boolFlag, type Command, type FlagSet, stringFlag } from "../args/index.ts";
import { jsonBytes, jsonList, jsonObject, keyText } from "../output/index.ts";
import type { ControlContext } from "./context.ts";
import { rangeOf } from "./diff-command.ts";
import { ARCHIVE_FLAGS, MOMENT_HELP, momentOf, NOW } from "./past/moment.ts";
import { PastState } from "./past/past-state.ts";
import { lostKeys, type Skipped, writeAgain } from "./past/write-again.ts";
import { type Session, withSession } from "./session.ts";
import {
  keyCountText as keys,
  transactionCountText,
  UNRECORDED_TEXT,
} from "./transfer/report-text.ts";

/** Keys that are named; the others are counted. */
const SHOWN_KEYS = 20;
const PROGRESS_KEYS = 10_000;

export const undeleteCommand: Command<ControlContext> = {
  name: "undelete",
  usage: "--at <time|revision> [options] <key>",
  short: "Restores keys that were deleted after a given time or revision",
  long:
    "Shows a preview, and restores the keys only with --yes. The keys are written in a single transaction\n" +
    "if they fit. By default, the command skips keys that have been written since --at (see --overwrite),\n" +
    "and keys whose deadline has passed or whose lease has ended (see --with-expired). A key that had a\n" +
    "TTL gets its earlier deadline again.\n\n" +
    "  undelete --at 10m --prefix /app/\n" +
    "  undelete --at 10m --prefix /app/ --yes",
  flags: [
    stringFlag("at", `state to restore the keys from, given as ${MOMENT_HELP}`),
    boolFlag("prefix", "restore all keys that begin with <key>"),
    boolFlag("yes", "write the keys instead of only showing a preview"),
    boolFlag("overwrite", "also restore the old values of keys that have been written since --at"),
    boolFlag(
      "exact",
      "like --overwrite, but also delete the keys that have been created since --at",
    ),
    boolFlag(
      "with-expired",
      "also restore keys whose deadline has passed or whose lease has ended; they no longer expire",
    ),
    ...ARCHIVE_FLAGS,
  ],
  async run(context, flags) {
    const range = rangeOf(flags, "undelete");
    if (flags.text("at") === "") badArguments("undelete requires --at");
    const format = flags.text("write-out");
    if (format !== "simple" && format !== "json")
      badArguments("undelete supports only the output formats simple and json");
    const moment = momentOf("at", flags.text("at"), context.clock.wallMs());
    const work = async (session: Session): Promise<void> => {
      const past = await PastState.open(session, flags, moment);
      const now = await PastState.open(session, flags, NOW);
      try {
        const states = { past, now };
        if (format === "json") await runAsJson(session, flags, range, states);
        else await runAsText(session, flags, range, states);
      } finally {
        await past.close();
        await now.close();
      }
    };
    await withSession(context, flags, work, { sendsAnySize: true });
  },
};

interface States {
  readonly past: PastState;
  readonly now: PastState;
}

/** Counts keys, and lists the first of them. */
class KeyList {
  count = 0;
  #lines = "";

  add(key: Uint8Array): void {
    if (++this.count <= SHOWN_KEYS) this.#lines += `  ${keyText(key)}\n`;
  }

  text(verb: string, detail: string): string {
    if (this.count === 0) return "";
    const more = this.count > SHOWN_KEYS ? `  and ${this.count - SHOWN_KEYS} more\n` : "";
    return `${verb} ${keys(this.count)} ${detail}:\n${this.#lines}${more}`;
  }
}

async function runAsText(
  session: Session,
  flags: FlagSet,
  range: KeyRange,
  { past, now }: States,
): Promise<void> {
  const { stdout, stderr } = session.context.io;
  const skipped: Skipped = { writtenSince: 0, expired: 0 };
  const [restored, created, unrecorded] = [new KeyList(), new KeyList(), new KeyList()];
  const sides = { past, now, skipped, onUnrecorded: (key: Uint8Array) => unrecorded.add(key) };
  for await (const { key, isDeletion } of lostKeys(session, flags, range, sides)) {
    (isDeletion ? created : restored).add(key);
  }
  const isConfirmed = flags.flag("yes");
  const at = `revision ${past.revision}`;
  stdout.write(restored.text(isConfirmed ? "writing" : "would write", `as of ${at}`));
  stdout.write(created.text(isConfirmed ? "deleting" : "would delete", `created since ${at}`));
  stdout.write(unrecorded.text("note:", UNRECORDED_TEXT));
  const isEmpty = restored.count + created.count === 0;
  if (isEmpty) {
    const reason = flags.flag("exact") ? "" : `: no key has been deleted since ${at}`;
    stdout.write(`nothing to write${reason}\n`);
  }
  const { writtenSince, expired } = skipped;
  if (writtenSince > 0) {
    stdout.write(
      `skipped ${keys(writtenSince)} written since revision ${past.revision} (--overwrite restores them)\n`,
    );
  }
  if (expired > 0) {
    stdout.write(
      `skipped ${keys(expired)} whose lease no longer exists or whose deadline has passed ` +
        "(--with-expired restores them)\n",
    );
  }
  if (isEmpty) return;
  if (!isConfirmed) {
    stdout.write("nothing was written; to restore the keys, add --yes\n");
    return;
  }
  const lost = lostKeys(session, flags, range, { past, now, skipped: { ...skipped } });
  let saidCount = 0;
  const result = await writeAgain(session, lost, (written) => {
    if (written - saidCount < PROGRESS_KEYS) return;
    saidCount = written;
    stderr.write(`${written} of ${keys(restored.count)} were written\n`);
  });
  const parts = transactionCountText(result.transactions);
  const deleted = created.count > 0 ? ` and deleted ${keys(result.deleted)}` : "";
  stdout.write(
    `wrote ${keys(result.written)}${deleted} in ${parts}, up to revision ${result.revision}\n`,
  );
  if (result.conflicts > 0) {
    stdout.write(`skipped ${keys(result.conflicts)} because of concurrent writes\n`);
  }
  if (result.expired > 0) {
    stdout.write(
      `skipped ${keys(result.expired)} whose lease expired or was revoked in the meantime\n`,
    );
  }
}

async function runAsJson(
  session: Session,
  flags: FlagSet,
  range: KeyRange,
  { past, now }: States,
): Promise<void> {
  const skipped: Skipped = { writtenSince: 0, expired: 0 };
  const found: string[] = [];
  const created: string[] = [];
  const unrecorded: string[] = [];
  const isExact = flags.flag("exact");
  const sides = {
    past,
    now,
    skipped,
    onUnrecorded: (key: Uint8Array) => unrecorded.push(jsonBytes(key)),
  };
  for await (const { key, isDeletion } of lostKeys(session, flags, range, sides)) {
    (isDeletion ? created : found).push(jsonBytes(key));
  }
  const lost = lostKeys(session, flags, range, { past, now, skipped: { ...skipped } });
  const result = flags.flag("yes") ? await writeAgain(session, lost, () => {}) : null;
  session.context.io.stdout.write(
    `${jsonObject([
      ["at_revision", String(past.revision)],
      ["keys", jsonList(found)],
      ["unrecorded", unrecorded.length > 0 ? jsonList(unrecorded) : undefined],
      ["written_since", String(skipped.writtenSince)],
      ["expired", String(skipped.expired + (result?.expired ?? 0))],
      ["written", String(result?.written ?? 0)],
      ["created_since", isExact ? jsonList(created) : undefined],
      ["deleted", isExact ? String(result?.deleted ?? 0) : undefined],
      ["conflicts", isExact ? String(result?.conflicts ?? 0) : undefined],
      ["revision", result === null ? undefined : String(result.revision)],
    ])}\n`,
  );
}
