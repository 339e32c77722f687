/** Generates docs/reference/commands.md from the command trees of the executable. `npm run docs` writes it. */

import { join } from "node:path";
import { archiveProgram } from "../src/cli/archive/index.ts";
import { KIND_WORDS } from "../src/cli/args/cobra-help.ts";
import type { Command, FlagSpec } from "../src/cli/args/index.ts";
import { benchProgram } from "../src/cli/bench/index.ts";
import { certificateProgram } from "../src/cli/cert/index.ts";
import { chartProgram } from "../src/cli/chart/index.ts";
import { CONFIG_HELP } from "../src/cli/config/index.ts";
import { controlProgram } from "../src/cli/ctl/index.ts";
import { FOLLOW_HELP } from "../src/cli/follow/follow-flags.ts";
import { proxyProgram } from "../src/cli/proxy/index.ts";
import { utilityProgram } from "../src/cli/util/index.ts";
import { code, headingLink, prose, table, textBlock } from "./markdown.ts";

export const commandsPath = join(import.meta.dir, "..", "docs", "reference", "commands.md");

/** The page reads a command's texts and flags, and never runs it, so its context does not matter. */
type AnyCommand = Command<never>;

interface Section {
  readonly name: string;
  readonly summary: string;
  readonly blocks: readonly string[];
}

const OPENING = `# Commands

This page lists the commands of the \`cairn\` executable with their flags. \`npm run docs\` generates it from the texts that \`--help\` prints.

If you run the executable under the name of one of etcd's programs, it acts as that program: \`etcd\` is \`cairn server\`, \`etcdctl\` is
\`cairn ctl\`, and \`etcdutl\` is \`cairn util\`.

\`cairn ctl completion SHELL\` and \`cairn util completion SHELL\` print a completion script for bash, fish, PowerShell or zsh, and their
\`--help\` says how to load it.`;

/** Commands that only describe the others. The opening mentions `completion`. */
const OMITTED: readonly string[] = ["completion", "help"];

/** Minimum number of commands for which a program gets an index. A shorter one only repeats the entries below it. */
const INDEX_COMMANDS_MIN = 10;

const SERVER =
  "Runs a member. [configuration.md](configuration.md) lists its flags. The following subcommands run a " +
  "[proxy](../guides/tools.md#proxies) instead.";

const CONTROL =
  "Each global flag can also be set by an environment variable, such as `ETCDCTL_ENDPOINTS` for `--endpoints`. " +
  "Setting both the flag and its variable is an error, except that `cairn ctl --endpoints` overrides " +
  "`ETCDCTL_ENDPOINTS` and `ETCDCTL_DISCOVERY_SRV`. Under the name `cairn`, a TTL in seconds " +
  "can also be a duration, such as `15m`.";

/** Defaults that `--help` does not print either. */
const ZERO_VALUES: readonly string[] = ["", "0", "0s", "false"];

function byName<Item extends { readonly name: string }>(items: readonly Item[]): Item[] {
  return [...items].sort((a, b) => (a.name < b.name ? -1 : 1));
}

function flagTable(flags: readonly FlagSpec[]): string {
  const rows = byName(flags).map((flag) => {
    const shorthand = flag.shorthand === undefined ? "" : `-${flag.shorthand}, `;
    const fallback = ZERO_VALUES.includes(flag.default) ? "" : code(flag.default);
    return [
      code(`${shorthand}--${flag.name}${KIND_WORDS[flag.kind]}`),
      flag.required ? "required" : fallback,
      prose(flag.usage),
    ];
  });
  return table(["flag", "default", "description"], rows);
}

/** Paragraphs with indented lines or shell prompts keep their layout. */
function helpBlocks(text: string): string[] {
  return text
    .trim()
    .split(/\n{2,}/)
    .map((paragraph) => (/^[\s$#]/m.test(paragraph) ? textBlock(paragraph) : prose(paragraph)));
}

function synopsis(parent: string, { name, usage }: AnyCommand): string {
  return code([parent, name, usage ?? []].flat().join(" "));
}

/** Whether one table row says everything about the command. */
function isSimple({ long, examples, flags = [], commands }: AnyCommand): boolean {
  return flags.length === 0 && (long ?? examples ?? commands) === undefined;
}

/** Returns the entry of a command, followed by the entries of the subcommands that need their own. */
function commandBlocks(parent: string, command: AnyCommand): string[] {
  const { usage, short, long, examples = [], flags = [] } = command;
  const name = `${parent} ${command.name}`;
  const children = byName(command.commands ?? []);
  const hasArguments = usage !== undefined && children.length === 0;
  const summary = `${prose(short)}.${hasArguments ? ` Usage: ${synopsis(parent, command)}` : ""}`;
  const blocks = [`### ${name}`, summary];
  if (long !== undefined) blocks.push(...helpBlocks(long));
  if (examples.length > 0) {
    blocks.push(textBlock(examples.map(([purpose, line]) => `# ${purpose}\n${line}`).join("\n")));
  }
  if (children.length > 0) {
    const rows = children.map((child) => {
      const label = synopsis(name, child);
      const cell = isSimple(child) ? label : headingLink(label, `${name} ${child.name}`);
      return [cell, prose(child.short)];
    });
    blocks.push(table(["subcommand", "purpose"], rows));
    if (flags.length > 0) blocks.push("The subcommands accept these flags:");
  }
  if (flags.length > 0) blocks.push(flagTable(flags));
  const detailed = children.filter((child) => !isSimple(child));
  return [...blocks, ...detailed.flatMap((child) => commandBlocks(name, child))];
}

function programBlocks(name: string, root: AnyCommand): string[] {
  const commands = byName(root.commands ?? []).filter((each) => !OMITTED.includes(each.name));
  const index = commands.map((command) => [
    headingLink(code(command.name), `${name} ${command.name}`),
    prose(command.short),
  ]);
  return [
    ...(index.length < INDEX_COMMANDS_MIN ? [] : [table(["command", "purpose"], index)]),
    ...(root.flags === undefined ? [] : ["Global flags:", flagTable(root.flags)]),
    ...commands.flatMap((command) => commandBlocks(name, command)),
  ];
}

function programSection(name: string, root: AnyCommand, ...notes: string[]): Section {
  const blocks = [`${prose(root.short)}.`, ...notes, ...programBlocks(name, root)];
  return { name, summary: prose(root.short), blocks };
}

const CONTROL_ROOT = (await controlProgram("3.7")).root;

function sections(): Section[] {
  return [
    {
      name: "cairn server",
      summary: "Runs a member or a proxy",
      blocks: [SERVER, ...programBlocks("cairn server", proxyProgram.root)],
    },
    programSection("cairn ctl", CONTROL_ROOT, CONTROL),
    programSection("cairn util", utilityProgram.root),
    programSection("cairn archive", archiveProgram.root),
    programSection("cairn cert", certificateProgram.root),
    programSection("cairn bench", benchProgram.root),
    programSection("cairn chart", chartProgram.root),
    {
      name: "cairn config",
      summary: "Checks the configuration of a member without starting it",
      blocks: [textBlock(CONFIG_HELP)],
    },
    {
      name: "cairn follow",
      summary: "Joins a running etcd cluster in order to migrate from it",
      blocks: [textBlock(FOLLOW_HELP)],
    },
    {
      name: "cairn version",
      summary: "Prints the version",
      blocks: ["Prints the version of cairn, and the version of etcd that it reports to clients."],
    },
  ];
}

export function commandsDocument(): string {
  const all = sections();
  const index = all.map(({ name, summary }) => [headingLink(code(name), name), summary]);
  const bodies = all.flatMap(({ name, blocks }) => [`## ${name}`, ...blocks]);
  return `${[OPENING, table(["command", "purpose"], index), ...bodies].join("\n\n")}\n`;
}
