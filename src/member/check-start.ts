/**
 * Runs the steps of a start that need no network and change no data, for `cairn config check`. They are
 * the start's own functions, except that files are not created, but only checked for whether they could be.
 */
import { accessSync, constants, existsSync, opendirSync, statSync } from "node:fs";
import { dirname, resolve, sep } from "node:path";
import { fileErrorText } from "../base/file-error-text.ts";
import { BunClock, BunDisk, directoryOfUrl, findDirectory } from "../io/bun/index.ts";
import { createLogger, isLogFile, type RootLogger } from "../io/bun/log/index.ts";
import type { MemberOptions } from "../server/index.ts";
import { parseInitialCluster } from "../state/cluster/index.ts";
import { StartProblem } from "../storage/index.ts";
import { TlsConfigError } from "../tls/index.ts";
import { openArchiveAt } from "./archive/open-archive.ts";
import { hasLog, initialPeerProblem } from "./cluster/initial-cluster.ts";
import { discoveryTls } from "./cluster/prepare-cluster.ts";
import { prepareTls } from "./network/prepare-tls.ts";
import { memberOptions } from "./options-of-config.ts";
import { forgottenForceProblem } from "./recovery/forgotten-force.ts";
import { joinSecrets } from "./self-managed/join-secrets.ts";
import { overlapProblem } from "./settings/bind-check.ts";
import { ConfigProblem } from "./settings/config-problem.ts";
import type { Config } from "./settings/flag-table.ts";
import { addressOf } from "./settings/urls.ts";

type Check = (config: Config, log: RootLogger) => Promise<string | undefined> | string | undefined;

const CHECKS: readonly Check[] = [
  logOutputProblem,
  clusterProblem,
  forceProblem,
  (config) => overlapProblem(config)?.message,
  socketProblem,
  certificateProblem,
  (config) => void joinSecrets(config),
  optionsProblem,
  auditLogProblem,
  archiveKeyProblem,
  archiveDirectoryProblem,
];

/** Returns the reasons why a member would not start, in the words of its start. */
export async function startProblems(config: Config): Promise<string[]> {
  const problems: string[] = [];
  for (const check of CHECKS) {
    // Some steps only log the cause of their error.
    const causes: string[] = [];
    const outputs = [(line: string): void => void causes.push(causeIn(line))];
    try {
      const problem = await check(
        config,
        createLogger({ level: "error", format: "json", outputs }),
      );
      if (problem !== undefined) problems.push([problem, ...causes].join(": "));
    } catch (error) {
      if (!(error instanceof StartProblem || error instanceof TlsConfigError)) throw error;
      problems.push(error.message);
    }
  }
  return problems;
}

function causeIn(line: string): string {
  const { error, msg } = JSON.parse(line) as { error?: string; msg: string };
  return error ?? msg;
}

async function clusterProblem(config: Config): Promise<string | undefined> {
  if (config["discovery-token"] !== "") {
    if (!hasLog(config["wal-dir"])) discoveryTls(config);
    return undefined;
  }
  if (config["discovery-srv"] !== "") return undefined;
  return (await initialPeerProblem(config))?.message ?? joinProblem(config);
}

/** A member without data can only join a cluster if it knows another member. */
function joinProblem(config: Config): string | undefined {
  if (config["initial-cluster-state"] !== "existing" || hasLog(config["wal-dir"])) return undefined;
  if (config["self-managed"] || config.archive !== "") return undefined;
  if (parseInitialCluster(config["initial-cluster"]).size > 1) return undefined;
  return "cannot fetch cluster info from peer urls: --initial-cluster names no other member";
}

function forceProblem(config: Config): string | undefined {
  if (!config["force-new-cluster"]) return undefined;
  const [dataDirectory, walDirectory] = [config["data-dir"], config["wal-dir"]];
  return forgottenForceProblem({ disk: new BunDisk(), dataDirectory, walDirectory });
}

function certificateProblem(config: Config, log: RootLogger): string | undefined {
  const given = { ...config, "auto-tls": false, "peer-auto-tls": false };
  const prepared = prepareTls(given, new BunClock(), log);
  return "failure" in prepared ? prepared.failure : undefined;
}

function optionsProblem(config: Config, log: RootLogger): string | undefined {
  // No member is built from these options, so they need no transport and no callbacks.
  const options = memberOptions(
    { ...config, "audit-log": "" },
    log,
    undefined,
    {} as MemberOptions,
  );
  return options instanceof ConfigProblem ? options.message : undefined;
}

/** A key command is not run, because it usually contacts a service. */
async function archiveKeyProblem(config: Config, log: RootLogger): Promise<string | undefined> {
  if (config["archive-key-file"] === "") return undefined;
  const opened = await openArchiveAt(config, new BunClock(), log);
  return typeof opened === "string" ? opened : undefined;
}

/** A member without a log reads its archive before it starts. */
async function archiveDirectoryProblem(config: Config): Promise<string | undefined> {
  const directory = directoryOfUrl(config.archive);
  if (directory === null || hasLog(config["wal-dir"])) return undefined;
  try {
    opendirSync(await findDirectory(config.archive)).closeSync();
    return undefined;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    return `--archive: ${fileErrorText("open", directory, error)}`;
  }
}

function logOutputProblem(config: Config): string | undefined {
  for (const path of config["log-outputs"].filter(isLogFile)) {
    const problem = writeProblem(path, () => config["enable-log-rotation"]);
    if (problem !== undefined) return `open sink "${path}": ${problem}`;
  }
  return undefined;
}

function auditLogProblem(config: Config): string | undefined {
  const path = config["audit-log"];
  const problem = path && writeProblem(path, (directory) => holdsData(config, directory));
  return problem ? `--audit-log: ${problem}` : undefined;
}

function socketProblem(config: Config): string | undefined {
  const urls = [
    ...config["listen-peer-urls"],
    ...config["listen-client-urls"],
    ...config["listen-client-http-urls"],
    ...config["listen-metrics-urls"],
  ];
  for (const url of urls.filter((each) => each.startsWith("unix"))) {
    const path = addressOf(url);
    // A start only replaces a stale socket.
    const problem =
      existsSync(path) && !statSync(path).isSocket()
        ? fileErrorText("open", path, { code: "EEXIST" })
        : writeProblem(path, (directory) => holdsData(config, directory));
    if (problem !== undefined) return `cannot listen on ${url}: ${problem}`;
  }
  return undefined;
}

/** Returns whether the start creates this directory along with the data directory. */
function holdsData(config: Config, directory: string): boolean {
  const data = `${resolve(config["data-dir"])}${sep}`;
  return !config["in-memory"] && data.startsWith(`${directory}${sep}`);
}

/** Returns why a file cannot be created or written. `isCreated` says whether the start creates a missing directory. */
function writeProblem(path: string, isCreated: (directory: string) => boolean): string | undefined {
  try {
    const file = statSync(path, { throwIfNoEntry: false });
    if (file?.isDirectory()) return fileErrorText("open", path, { code: "EISDIR" });
    let target = file === undefined ? dirname(resolve(path)) : path;
    while (!existsSync(target) && isCreated(target)) target = dirname(target);
    if (target !== path && !statSync(target).isDirectory()) {
      return fileErrorText("open", path, { code: "ENOTDIR" });
    }
    accessSync(target, constants.W_OK);
    return undefined;
  } catch (error) {
    return fileErrorText("open", path, error);
  }
}
