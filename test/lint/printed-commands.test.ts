// A command in a message must not be ready to change whichever store the reader's shell happens to name.

import { expect, test } from "bun:test";
import { sourceFiles } from "./source-files.ts";

/** The commands in these folders are completed where they are shown, by `adviceFor` or the console's `runnable`. */
const COMPLETED = /^src\/(?:inspect\/doctor|cli\/ctl\/doctor|console)\//;
/** Examples in help texts belong to no store. */
const HELP = [
  "src/cli/main.ts",
  "src/cli/ctl/root-command.ts",
  "src/cli/ctl/migrate-commands.ts",
  "src/cli/bench/load-commands.ts",
  "src/cli/util/repair/repair-command.ts",
];
/** Commands that change a store, each with the number of words that it needs to do so. */
const CHANGING = {
  "alarm disarm": 0,
  "auth enable": 0,
  "cluster resize": 1,
  compaction: 1,
  "config set": 2,
  defrag: 0,
  "del --prefix": 1,
  "downgrade cancel": 0,
  "lease revoke": 1,
  "member add": 2,
  "member promote": 1,
  "member remove": 1,
  "member replace": 2,
  "member update": 2,
  "move-leader": 1,
  put: 2,
  "quota set": 2,
  "restore --at": 1,
  "restore --from": 1,
  "restore --snapshot": 1,
  undelete: 1,
};
const COMMAND = new RegExp(
  `(?:cairn ctl|etcdctl) (${Object.keys(CHANGING).join("|")})((?: [^\\s"\`),;]+)*)`,
  "g",
);
const PLACEHOLDER = /\b[A-Z]+\b/;

function pastableCommands(source) {
  const text = source
    .replace(/\/\*\*[\s\S]*?\*\/|^\s*\/\/.*/gm, "")
    .replace(/\$\{[^{}`"]*\}/g, "value")
    .replace(/["'`] \+\s+["'`]/g, "");
  return [...text.matchAll(COMMAND)].flatMap(({ 0: command, 1: name, 2: rest, index }) => {
    const before = text.slice(0, index);
    const [, variable] = /const (\w+) =\s+["`]$/.exec(before) ?? [];
    const isBuilt =
      /printedCommand\(\s*["`]$/.test(before) || source.includes(`printedCommand(${variable},`);
    const isComplete = rest.split(" ").length > CHANGING[name] && !PLACEHOLDER.test(rest);
    return isComplete && !isBuilt ? command : [];
  });
}

test.each([
  ['"run: cairn ctl alarm disarm"', 1],
  ['"run: cairn ctl member " +\n "remove 1a"', 1],
  ['"run: cairn ctl member remove ID"', 0],
  ['"use `cairn ctl member replace`"', 0],
  ['printedCommand("cairn ctl alarm disarm", target)', 0],
])("%p has %d commands that are ready to paste", (source, count) => {
  expect(pastableCommands(source)).toHaveLength(count);
});

test("printedCommand builds every command that is ready to change a store", () => {
  const found = sourceFiles("src")
    .filter(({ path }) => !COMPLETED.test(path) && !HELP.includes(path))
    .flatMap(({ path, text }) => pastableCommands(text).map((command) => `${path}: ${command}`));
  expect(found).toEqual([]);
});
