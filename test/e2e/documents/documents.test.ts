// Every command block of the pages that users read runs as it stands, from an empty machine, in a shell like theirs.
// A page that follows another one starts in the state that the other one leaves.

import { expect, test } from "bun:test";
import { long, needs } from "../../support/marks.ts";
import { allCommandBlocks } from "./command-blocks.ts";
import { comparableOutput, isShownAs } from "./comparable-output.ts";
import { PAGES, stepOf } from "./steps.ts";
import { terminalRequirements, UserTerminal } from "./user-terminal.ts";

/** The other pages are long tests. */
const QUICK_PAGE = "docs/guides/http.md";

const blocks = allCommandBlocks();
const blocksHere = blocks.filter((block) => stepOf(block).elsewhere === undefined);
const pages = [...new Set(blocksHere.map(({ page }) => page))];
const requirements = terminalRequirements();

test("a comment never stands behind a command, nor above one: zsh takes its words for arguments", () => {
  const wrong = blocks.filter(({ text }) => /(^|\s)#\s/m.test(text));
  expect(wrong.map(({ page, line }) => `${page}:${line}`)).toEqual([]);
});

test("a command after a prompt shows its output, unless a test sees that it prints nothing", () => {
  const empty = blocks
    .filter((block) => block.output?.trim() === "" && !blocksHere.includes(block))
    .filter(({ text }) => !text.startsWith("export "));
  expect(empty.map(({ page, line }) => `${page}:${line}`)).toEqual([]);
});

test("what the table says of blocks is about blocks that are there", () => {
  const starts = Object.entries(PAGES).flatMap(([page, { steps = {} }]) =>
    Object.keys(steps).map((start) => ({ page, start })),
  );
  const unknown = starts.filter(
    ({ page, start }) => !blocks.some((each) => each.page === page && each.text.startsWith(start)),
  );
  expect(unknown).toEqual([]);
});

test("outputs may differ in times, IDs and measurements, but not in revisions or values", () => {
  const shown = "8e9e05c52164694d wrote red at revision 4, 2026-12-30T03:41:14Z, in 1.5 ms";
  const printed = "91bc3c398fb3c14  wrote red at revision 4, 2027-01-02T10:00:00.250Z, in 12 ms\n";
  expect(comparableOutput(printed)).toBe(comparableOutput(shown));
  for (const wrong of [shown.replace("red", "blue"), shown.replace("revision 4", "revision 5")]) {
    expect(comparableOutput(wrong)).not.toBe(comparableOutput(shown));
  }
});

test("the manual may omit lines of an output, but only where it says so", () => {
  const accepted = ["a\nb\nc", "…\nc", "a\n…", "a\n…\nb\nc", "…\nb\n…"];
  const rejected = ["a\nc", "…\nb", "b\n…", "c\n…\na", "a\n.\nc"];
  expect([...accepted, ...rejected].filter((shown) => isShownAs("a\nb\nc", shown))).toEqual(
    accepted,
  );
});

/** Returns the pages that lead to a page, followed by that page. */
function readingOrder(page) {
  const previous = PAGES[page]?.follows;
  return previous === undefined ? [page] : [...readingOrder(previous), page];
}

async function runBlock(terminal, block) {
  const step = stepOf(block);
  if (step.before !== undefined) await terminal.type(step.before);
  let { text } = block;
  for (const [word, own] of Object.entries(step.with ?? {})) text = text.replaceAll(word, own);
  const said = await terminal.type(text, step);
  if (step.says !== undefined) expect(said).toMatch(step.says);
  if (block.output !== undefined) {
    const shown = comparableOutput(block.output, step.varies);
    const output = comparableOutput(said, step.varies);
    const abridged = isShownAs(output, shown) ? shown : output;
    expect(abridged, `${block.page}:${block.line}\n${said}`).toBe(shown);
  }
  if (step.check !== undefined) await terminal.type(step.check);
}

/** Runs the selected blocks of the pages in a new terminal. */
async function runPages(order, isSelected) {
  const terminal = new UserTerminal();
  try {
    for (const page of order) {
      const before = PAGES[page]?.before;
      if (before !== undefined) await terminal.type(before);
      for (const block of blocksHere.filter((each) => each.page === page && isSelected(each))) {
        await runBlock(terminal, block);
      }
    }
  } finally {
    await terminal.close();
  }
}

const lastPages = pages.filter((page) => !pages.some((next) => PAGES[next]?.follows === page));
for (const last of lastPages) {
  const order = readingOrder(last);
  const needsReference = order.some((page) => PAGES[page]?.needsReference);
  const needed = needsReference ? [...requirements, "etcd"] : requirements;
  const { test } = last === QUICK_PAGE ? needs(...needed) : long.needs(...needed);
  test.concurrent(`the commands of ${order.join(", then ")} work`, () =>
    runPages(order, (block) => !stepOf(block).isApart));
}

for (const block of blocksHere.filter((each) => stepOf(each).isApart)) {
  const { test } = long.needs(...requirements);
  test.concurrent(`the command at ${block.page}:${block.line} works`, () =>
    runPages([block.page], (each) => each === block));
}
