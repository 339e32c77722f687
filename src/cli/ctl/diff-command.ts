/** `diff`: shows which keys differ between two moments, and how. */
import type { KeyValue } from "../../api/index.ts";
import { equalBytes } from "../../base/bytes.ts";
import { badArguments, boolFlag, type Command, stringFlag } from "../args/index.ts";
import { jsonBytes, jsonObject, jsonString, keyText, messageJson } from "../output/index.ts";
import type { ControlContext } from "./context.ts";
import { type Difference, differences, hasOtherDeadline } from "./past/compare-states.ts";
import { deadlineText } from "./past/deadline-text.ts";
import { ARCHIVE_FLAGS, MOMENT_HELP, momentOf } from "./past/moment.ts";
import { PastState } from "./past/past-state.ts";
import { hasKeys, noKeyText, rangeOf } from "./past/selection.ts";
import { withSession } from "./session.ts";

export const diffCommand: Command<ControlContext> = {
  name: "diff",
  usage: "--from <time|revision> [--to <time|revision>] [options] <key>",
  short: "Shows what changed between two points in time or revisions",
  long:
    `--from and --to accept ${MOMENT_HELP}.\n` +
    "Without --to, the comparison is with the current state. With an etcd server, only revisions work.\n\n" +
    "  diff --from 10m --prefix /app/\n" +
    "  diff --from 2026-12-24T10:05 --to 2026-12-24T10:10 --prefix '' --keys-only",
  flags: [
    stringFlag("from", "time or revision to compare from"),
    stringFlag("to", "time or revision to compare to (default: now)"),
    boolFlag("prefix", "compare all keys that begin with <key>"),
    boolFlag("keys-only", "print only the keys: A for added, M for modified, D for deleted"),
    ...ARCHIVE_FLAGS,
  ],
  async run(context, flags) {
    const range = rangeOf(flags, "diff");
    if (flags.text("from") === "") badArguments("diff requires --from");
    const format = flags.text("write-out");
    if (format !== "simple" && format !== "json")
      badArguments("diff supports only the output formats simple and json");
    const nowMs = context.clock.wallMs();
    const [from, to] = ["from", "to"].map((name) => momentOf(name, flags.text(name) || "0", nowMs));
    await withSession(context, flags, async (session) => {
      const before = await PastState.open(session, flags, from!);
      const after = await PastState.open(session, flags, to!);
      const { stdout, stderr } = context.io;
      try {
        const isShort = flags.flag("keys-only");
        if (format === "json") stdout.write('{"changes":[');
        let separator = "";
        let isSame = true;
        for await (const each of differences(before, after, range, !isShort)) {
          isSame = false;
          const text =
            format === "json"
              ? differenceJson(each, isShort)
              : isShort
                ? `${KINDS[kindOf(each)]} ${keyText(each.key)}\n`
                : await differenceText(each);
          stdout.write(`${separator}${text}`);
          separator = format === "json" ? "," : isShort ? "" : "\n";
        }
        if (format === "json") stdout.write("]}\n");
        if (isSame && !(await hasKeys(before, range)))
          stderr.write(`${noKeyText(flags.words[0]!, flags.flag("prefix"), "either revision")}\n`);
      } finally {
        await before.close();
        await after.close();
      }
    });
  },
};

/** Letters of git. */
const KINDS = { added: "A", modified: "M", deleted: "D" } as const;

function kindOf({ before, after }: Difference): keyof typeof KINDS {
  if (before === undefined) return "added";
  return after === undefined ? "deleted" : "modified";
}

async function differenceText(each: Difference): Promise<string> {
  const { valueDiff } = await import("./past/value-text.ts");
  const { key, before, after } = each;
  const revisions = [before, after].flatMap((kv) => (kv ? [`revision ${kv.mod_revision}`] : []));
  const heading = `${kindOf(each)} ${keyText(key)} (${revisions.join(" to ")})`;
  const isSameValue = before && after && equalBytes(before.value, after.value);
  const lines = [heading, ...expiryLines(each), ...(isSameValue ? [] : valueDiff(before, after))];
  return `${lines.join("\n")}\n`;
}

function expiryLines({ before, after }: Difference): string[] {
  const versions = [before, after].filter((kv) => kv !== undefined);
  if (versions.every((kv) => kv.expires_ms === undefined)) return [];
  const isSame = before && after && !hasOtherDeadline(before, after) && !before.is_expiry_inferred;
  return [`expiry: ${(isSame ? [after] : versions).map(deadlineText).join(" to ")}`];
}

function differenceJson(each: Difference, isShort: boolean): string {
  const kvJson = (kv: KeyValue | undefined) =>
    isShort ? undefined : kv && messageJson("KeyValue", kv);
  return jsonObject([
    ["type", jsonString(kindOf(each))],
    ["key", jsonBytes(each.key)],
    ["from", kvJson(each.before)],
    ["to", kvJson(each.after)],
  ]);
}
