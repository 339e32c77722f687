/** Faults that the check must find. They are put into the source while it is loaded. */
import type { Edit } from "../../../src/io/testing/changed-source.ts";
import type { Rule } from "./check.ts";

export interface BrokenVariant extends Edit {
  readonly name: string;
  /** The violation that this fault must cause. */
  readonly rule: Rule;
  readonly subject: string;
}

export const BROKEN_VARIANTS: readonly BrokenVariant[] = [
  {
    name: "a loop that never pauses",
    file: "mvcc/key-index/past-counts.ts",
    from: "budget.isSpent()",
    to: "false",
    rule: "turn",
    subject: "GET /kv/*: /kv/deleted/?list&revision=2",
  },
  {
    name: "work that does not charge the budget",
    file: "server/kv/response-reader.ts",
    from: "return isSmall ?",
    to: "return true ?",
    rule: "turn",
    subject: "/etcdserverpb.KV/Range: all keys",
  },
  {
    name: "a response that is built while its entry is applied",
    file: "state/machine/state-machine.ts",
    from: "// This comes before the reply",
    to: "reply = reply.readNow?.(store) ?? reply; //",
    rule: "turn",
    subject: "/etcdserverpb.KV/Txn: a put and a list",
  },
  {
    name: "an entry that keeps all its writes in memory",
    file: "server/background/database-committer.ts",
    from: "this.#database.pendingBytes() >= this.bytesMax || this.#options.needsSpill?.() === true",
    to: "false",
    rule: "memory",
    subject: "/etcdserverpb.KV/Txn: rewrite of large values",
  },
  {
    name: "quadratic work in short steps",
    file: "mvcc/read-changes.ts",
    from: "budget.spendItem(value.length);",
    to: "budget.spendItem(value.length); for (let i = 0; i < core.revision; i += 4) budget.spend(0.01);",
    rule: "total",
    subject: "/etcdserverpb.Watch/Watch: history of one key with previous values",
  },
  {
    name: "a route without a case",
    file: "http/pages/version.ts",
    from: '[["/version", page]]',
    to: '[["/version", page], ["/new", page]]',
    rule: "case",
    subject: "GET /new",
  },
];

/** Returns the text of a source file with its faults. */
export function broken(file: string, original: string): string {
  let text = original;
  for (const { from, to } of BROKEN_VARIANTS.filter((variant) => variant.file === file)) {
    if (text.split(from).length !== 2) throw new Error(`${file} must contain once: ${from}`);
    text = text.replace(from, () => to);
  }
  return text;
}
