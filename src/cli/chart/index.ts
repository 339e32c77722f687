/** Entry point of `cairn chart`, which runs the hooks of the Helm chart. */
import { BunClock } from "../../io/bun/index.ts";
import {
  badArguments,
  type Command,
  cobraHelp,
  ExitCode,
  ExitError,
  int64Flag,
  type Program,
  runCommand,
} from "../args/index.ts";
import { runControl } from "../ctl/index.ts";
import type { CommandIo, Environment } from "../output/index.ts";
import { checkRelease } from "./check-release.ts";
import { finish } from "./finish.ts";
import { Kubernetes } from "./kubernetes.ts";
import { prepare } from "./prepare.ts";
import { type Hook, RELEASE, type Release } from "./release.ts";

const PAGE_TIMEOUT_MS = 2000;

interface ChartContext {
  readonly environment: Environment;
  readonly io: CommandIo;
}

function hookCommand(
  name: string,
  short: string,
  run: (hook: Hook) => Promise<void>,
): Command<ChartContext> {
  return {
    name,
    usage: "<release as JSON>",
    short,
    wordCount: 1,
    flags: [int64Flag("size", "number of voting members")],
    run({ environment, io }, flags) {
      const release = parseRelease(flags.words[0]!, flags.number("size"));
      return run({
        release,
        kubernetes: new Kubernetes(environment, release.namespace),
        clock: new BunClock(),
        rootPassword: environment.ROOT_PASSWORD ?? "",
        log: (line) => io.stdout.write(`${line}\n`),
        page: ({ metadata }, path) =>
          fetch(`http://${metadata.name}.${release.domain}:2381${path}`, {
            signal: AbortSignal.timeout(PAGE_TIMEOUT_MS),
          })
            .then((response) => response.text())
            .catch(() => ""),
        async ctl(...words) {
          if ((await runControl(words, environment, io)) === 0) return;
          throw new ExitError(ExitCode.error, `cairn ctl ${words.slice(0, 2).join(" ")} failed`);
        },
      });
    },
  };
}

function parseRelease(text: string, size: number): Release {
  if (size < 1) badArguments("--size must be at least 1");
  try {
    return { ...RELEASE.parse(JSON.parse(text)), size };
  } catch {
    return badArguments("invalid release; the chart and the image must have the same version");
  }
}

export const chartProgram: Program<ChartContext> = {
  root: {
    name: "cairn chart",
    short: "Runs the hooks of the Helm chart. Only the chart's jobs call these commands",
    commands: [
      hookCommand("prepare", "Creates the secrets, and removes surplus members", prepare),
      hookCommand("finish", "Replaces outdated pods one at a time, and sets the size", finish),
      hookCommand("test", "Checks the pods and their placement, and runs the doctor", checkRelease),
    ],
  },
  helpText: (path) => `${path.at(-1)!.short}\n\n${cobraHelp(path)}`,
  usageStream: "stderr",
  complainsOnce: true,
};

/** Runs a command from the arguments after `chart`, and returns the exit code. */
export function runChart(
  args: readonly string[],
  environment: Environment,
  io: CommandIo,
): Promise<number> {
  return runCommand(chartProgram, args, { environment, io }, io);
}
