/** The command blocks of the pages that users read: what stands in a fence without a language, or is indented by four. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { trackedTextFiles } from "../../lint/source-files.ts";
import { repositoryDirectory } from "../../support/reference.ts";

export interface CommandBlock {
  readonly page: string;
  readonly line: number;
  readonly text: string;
}

const FENCE = /^ *```(\w*)$/;
const INDENT = "    ";
/** Pages that show bytes and words on the wire, and changes of the past. */
const WITHOUT_COMMANDS = /^(docs\/internals\/formats\/|src\/|test\/|CHANGELOG)/;

export function allCommandBlocks(): CommandBlock[] {
  return trackedTextFiles()
    .map(({ path }) => path)
    .filter((path) => path.endsWith(".md") && !WITHOUT_COMMANDS.test(path))
    .flatMap(commandBlocksOf);
}

/** Returns the text of each fenced block of a page that has the given language. */
export function blocksIn(language: string, page: string): string[] {
  const text = readFileSync(join(repositoryDirectory, page), "utf8");
  const fence = new RegExp(`^\`{3}${language}\\n(.*?)^\`{3}$`, "gms");
  return Array.from(text.matchAll(fence), ([, block]) => block);
}

export function commandBlocksOf(page: string): CommandBlock[] {
  const lines = readFileSync(join(repositoryDirectory, page), "utf8").split("\n");
  const blocks: CommandBlock[] = [];
  for (let at = 0; at < lines.length; at++) {
    const fence = FENCE.exec(lines[at]!);
    const isIndented = lines[at]!.startsWith(INDENT) && (lines[at - 1] ?? "") === "";
    if (fence === null && !isIndented) continue;
    const start = fence === null ? at : at + 1;
    const isOver = (line: string) =>
      fence === null ? line !== "" && !line.startsWith(INDENT) : FENCE.test(line);
    at = start;
    while (at < lines.length && !isOver(lines[at]!)) at++;
    if (fence !== null && fence[1] !== "") continue;
    const text = lines.slice(start, at).map((line) => (fence === null ? line.slice(4) : line));
    blocks.push({ page, line: start + 1, text: text.join("\n").trim() });
  }
  return blocks;
}
