import { expect, test } from "bun:test";
import { valueDiff } from "./value-text.ts";

const shown = (value) =>
  valueDiff(undefined, { value: Buffer.from(value), mod_revision: 2 }).join("\n");

test("a small gzip value does not expand into a huge diff", () => {
  expect(shown(Bun.gzipSync(Buffer.alloc(9_000_000, "a")))).toContain("more than 8.0 MB");
});

test("emoji keep their joiners, and other invisible characters are marked", () => {
  const emoji = "👩\u200d💻 🏴\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}";
  expect(shown(`${emoji}\ta\u200db\x1b\u202e`)).toEndWith(`${emoji}\ta?b??`);
});
