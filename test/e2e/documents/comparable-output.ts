/** Removes from a command's output what differs between two runs, so that it can be compared with the manual. */
import { stripVTControlCharacters } from "node:util";

const PLACEHOLDERS = {
  "<time>": /(\d{4}-\d\d-\d\dT)?\d\d:\d\d:\d\d(\.\d+)?Z?/g,
  "<id>": /\b[0-9a-f]{12,16}\b/g,
  "<measurement>": /\b\d+(\.\d+)? ?(ms|s|[kMG]B|[KMG]iB)\b/g,
};
/** The shell's reports on background jobs. */
const JOB_STATUS = /^\[\d+\].*$/gm;

/** `varies` matches further text that depends on the machine. Blank lines and the widths of columns do not count. */
export function comparableOutput(output: string, varies: readonly RegExp[] = []): string {
  let text = stripVTControlCharacters(output).replace(JOB_STATUS, "");
  for (const pattern of varies) text = text.replaceAll(pattern, "");
  for (const [name, pattern] of Object.entries(PLACEHOLDERS)) text = text.replace(pattern, name);
  return text
    .replace(/ +/g, " ")
    .replace(/\s*\n\s*/g, "\n")
    .trim();
}

/** Returns whether the output has the lines that the manual shows. A line with only "…" stands for any number of lines. */
export function isShownAs(output: string, shown: string): boolean {
  const lines = shown
    .split("\n")
    .map((line) => (line === "…" ? "(.*\n)*" : `${RegExp.escape(line)}\n`));
  return new RegExp(`^${lines.join("")}$`).test(`${output}\n`);
}
