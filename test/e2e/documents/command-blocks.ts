/**
 * The commands in the manual. An `sh` block is run as a whole. In a `console` block, each command follows a "$ " prompt,
 * and the lines below it are its output.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { trackedTextFiles } from "../../lint/source-files.ts";
import { repositoryDirectory } from "../../support/reference.ts";

export interface CommandBlock {
  readonly page: string;
  readonly line: number;
  readonly text: string;
  /** The output that the page shows, if it shows any. */
  readonly output?: string;
}

const FENCED = /^( *)```(\w*)\n(.*?)^ *```$/gms;
const COMMAND_AND_OUTPUT = /^\$ ((?:.*\\\n)*.*)\n((?:(?!\$ ).*\n)*)/gm;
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
  return codeBlocksOf(page)
    .filter((block) => block.language === language)
    .map(({ text }) => text);
}

export function commandBlocksOf(page: string): CommandBlock[] {
  return codeBlocksOf(page).flatMap(({ language, line, text }) => {
    if (language === "sh") return [{ page, line, text: text.trim() }];
    if (language !== "console") return [];
    return Array.from(text.matchAll(COMMAND_AND_OUTPUT), ({ 1: command, 2: output, index }) => ({
      page,
      line: line + lineCount(text.slice(0, index)),
      text: command,
      output,
    }));
  });
}

/** Returns the fenced blocks of a page, without the indentation that they have in a list. */
export function codeBlocksOf(page: string) {
  const source = readFileSync(join(repositoryDirectory, page), "utf8");
  return Array.from(source.matchAll(FENCED), ({ 1: indent, 2: language, 3: body, index }) => ({
    language,
    line: lineCount(source.slice(0, index)) + 2,
    text: body.replace(new RegExp(`^${indent}`, "gm"), ""),
  }));
}

function lineCount(text: string): number {
  return text.split("\n").length - 1;
}
