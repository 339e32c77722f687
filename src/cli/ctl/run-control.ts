/** The program etcdctl, with the tree of its commands. */
import { ETCD_VERSION } from "../../base/version.ts";
import { BunClock, BunDisk, newBunDigest } from "../../io/bun/index.ts";
import {
  type Command,
  type CommandGroup,
  calledName,
  completionCommand,
  ExitCode,
  groupedHelp,
  groupedUsage,
  helpCommand,
  isCalledCairn,
  type Program,
  runCommand,
  sectionsHelp,
} from "../args/index.ts";
import {
  type CommandIo,
  type Environment,
  OUTPUT_VERSION_VARIABLE,
  type OutputVersion,
  outputVersionOf,
} from "../output/index.ts";
import { onInterrupt } from "../signals.ts";
import { alarmCommand } from "./alarm-commands.ts";
import { authCommand } from "./auth-commands.ts";
import { checkCommand } from "./check-commands.ts";
import { clusterCommand } from "./cluster-commands.ts";
import { compactionCommand } from "./compaction-command.ts";
import { configCommand } from "./config-commands.ts";
import type { ControlContext } from "./context.ts";
import { defragCommand } from "./defrag-command.ts";
import { delCommand } from "./del-command.ts";
import { diffCommand } from "./diff-command.ts";
import { doctorCommand } from "./doctor/doctor-command.ts";
import { downgradeCommand } from "./downgrade-commands.ts";
import { electCommand } from "./elect-command.ts";
import { endpointCommand } from "./endpoint-commands.ts";
import { getCommand } from "./get-command.ts";
import { GLOBAL_FLAGS } from "./global-flags.ts";
import { historyCommand } from "./history-command.ts";
import { leaseCommand } from "./lease-commands.ts";
import { lockCommand } from "./lock-command.ts";
import { makeMirrorCommand } from "./make-mirror-command.ts";
import { memberCommand } from "./member-commands.ts";
import { migrateCommand } from "./migrate-commands.ts";
import { moveLeaderCommand } from "./move-leader-command.ts";
import { optionsCommand } from "./options-command.ts";
import { putCommand } from "./put-command.ts";
import { quotaCommand } from "./quota-commands.ts";
import { restoreCommand } from "./restore/restore-command.ts";
import { roleCommand } from "./role-commands.ts";
import { snapshotCommand } from "./snapshot-commands.ts";
import { topCommand } from "./top-command.ts";
import {
  copyCommand,
  exportCommand,
  importCommand,
  moveCommand,
  searchCommand,
} from "./transfer/transfer-commands.ts";
import { txnCommand } from "./txn-command.ts";
import { undeleteCommand } from "./undelete-command.ts";
import { userCommand } from "./user-commands.ts";
import { API_VERSION, versionCommand } from "./version-command.ts";
import { watchCommand } from "./watch-command.ts";

const VERSIONS = { version: ETCD_VERSION, apiVersion: API_VERSION };

const GROUPS: readonly CommandGroup<ControlContext>[] = [
  {
    title: "Key-value commands",
    commands: [
      getCommand,
      putCommand,
      delCommand,
      undeleteCommand,
      historyCommand,
      diffCommand,
      copyCommand,
      moveCommand,
      exportCommand,
      importCommand,
      searchCommand,
      txnCommand,
      compactionCommand,
      watchCommand,
      leaseCommand,
    ],
  },
  {
    title: "Cluster maintenance commands",
    commands: [
      alarmCommand,
      clusterCommand,
      configCommand,
      defragCommand,
      doctorCommand,
      downgradeCommand,
      endpointCommand,
      memberCommand,
      migrateCommand,
      moveLeaderCommand,
      quotaCommand,
      restoreCommand,
      snapshotCommand,
      topCommand,
    ],
  },
  { title: "Concurrency commands", commands: [electCommand, lockCommand] },
  { title: "Authentication commands", commands: [authCommand, roleCommand, userCommand] },
  {
    title: "Utility commands",
    commands: [
      checkCommand,
      completionCommand("etcdctl", (context) => context.io),
      helpCommand(
        ({ output }) => controlProgram(output),
        (context) => context.io,
      ),
      makeMirrorCommand,
      optionsCommand,
      versionCommand,
    ],
  },
];

const EXAMPLES = [
  ["Write a key that expires in an hour", "cairn ctl put /app/color red --ttl 1h"],
  ["Read all keys with a prefix", "cairn ctl get --prefix /app/"],
  ["Find problems in a cluster, and see how to fix them", "cairn ctl doctor"],
  [
    "Connect to another address, with a certificate",
    "cairn ctl --endpoints https://10.0.0.1:2379 --cacert ca.crt --cert me.crt --key me.key get /a",
  ],
] as const;

const root: Command<ControlContext> = {
  name: calledName("etcdctl", "cairn ctl"),
  short: "A command line client for etcd and cairn",
  ...(isCalledCairn() && { examples: EXAMPLES }),
  flags: GLOBAL_FLAGS,
  commands: GROUPS.flatMap(({ commands }) => commands),
  groups: GROUPS,
};

export function controlProgram(output: OutputVersion): Program<ControlContext> {
  if (output === "3.5") {
    return { root, helpText: (path) => sectionsHelp(path, VERSIONS), usageStream: "stdout" };
  }
  return {
    root,
    helpText: groupedHelp,
    usageText: groupedUsage,
    usageStream: "stderr",
    complainsOnce: true,
  };
}

/** Runs etcdctl. `args` does not include the program's name. Returns the exit code. */
export async function runControl(
  args: readonly string[],
  environment: Environment,
  io: CommandIo,
): Promise<number> {
  const output = outputVersionOf(args, environment[OUTPUT_VERSION_VARIABLE]);
  if (typeof output !== "string") {
    io.stderr.write(`Error: ${output.failure}\n`);
    return ExitCode.badArguments;
  }
  const apiVersion = environment.ETCDCTL_API ?? "";
  if (output === "3.5" && apiVersion !== "" && apiVersion !== "3") {
    io.stderr.write(`unsupported API version: ${apiVersion}\n`);
    return ExitCode.error;
  }
  const context: ControlContext = {
    io,
    environment,
    output,
    clock: new BunClock(),
    disk: new BunDisk(),
    newDigest: newBunDigest,
    onInterrupt,
  };
  return runCommand(controlProgram(output), args, context, io);
}
