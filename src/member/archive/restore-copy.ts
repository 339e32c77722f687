/**
 * Restores a copy of the cluster from its archive, in another process, so that the member is not
 * disturbed. The copy takes at most a quarter of a core, and ends before disk or memory run out.
 */
import { statfsSync } from "node:fs";
import { freemem } from "node:os";
import type { StateHash } from "../../archive/index.ts";
import { byteSizeText } from "../../base/byte-size.ts";
import type { Disk } from "../../io/index.ts";
import type { Member } from "../../server/index.ts";
import type { Config } from "../settings/flag-table.ts";

export interface CopyRequest {
  readonly config: Config;
  readonly member: Pick<Member, "options" | "state">;
  /** See MemberHost. */
  readonly program: readonly string[];
  readonly timeline: string;
  readonly state: StateHash;
  readonly signal: AbortSignal;
}

/** Space that the copy leaves to the member: two segments of its log. */
const SPARE_DISK_BYTES = 128 << 20;
/** Memory of a copy without keys. */
const COPY_BYTES = 192 << 20;
const LOOK_MS = 1000;

/** A member in memory has no disk, and one inside another program may have no `cairn` to run. */
export function canRestoreCopy(config: Config, program: readonly string[] | undefined): boolean {
  return program !== undefined && !config["in-memory"];
}

function copyDirectory(config: Config): string {
  return `${config["data-dir"]}/restored-copy`;
}

/** Removes what a member leaves that is killed during a restore. */
export function removeCopy(disk: Disk, config: Config): void {
  const directory = copyDirectory(config);
  if (disk.exists(directory)) disk.remove(directory);
}

/** Returns the hash of the copy. Throws an error that tells people why there is none. */
export async function restoreCopy(request: CopyRequest): Promise<Omit<StateHash, "index">> {
  const { config, timeline, state } = request;
  const flags = [
    `--timeline=${timeline}`,
    `--entry=${state.index}`,
    `--revision=${state.revision}`,
  ];
  return JSON.parse(await runTestRestore(request, copyDirectory(config), flags));
}

/** Runs `archive test-restore` in a temporary directory, and returns the JSON that it prints. */
export async function runTestRestore(
  { config, member, program, signal }: Omit<CopyRequest, "timeline" | "state">,
  directory: string,
  flags: readonly string[],
): Promise<string> {
  const dataDirectory = config["data-dir"];
  const { disk } = member.options;
  if (disk.exists(directory)) disk.remove(directory);
  const { database } = member.state.storage;
  checkDisk(dataDirectory, 2 * database.sizeBytes());
  checkMemory(member.options, COPY_BYTES + 2 * member.state.store.indexBytes());
  const [path, ...first] = program as [string, ...string[]];
  const child = Bun.spawn({
    cmd: [
      path,
      ...first,
      ...["archive", "rehearse", config.archive, "--background", "--json"],
      ...[`--archive-endpoint=${config["archive-endpoint"]}`, `--directory=${directory}`],
      ...flags,
    ],
    // Every user of the machine sees the arguments, and the command may hold a password.
    env: {
      ...Bun.env,
      ETCD_ARCHIVE_KEY_FILE: config["archive-key-file"],
      ETCD_ARCHIVE_KEY_COMMAND: config["archive-key-command"],
    },
    argv0: "cairn", // in a release archive, the file has the name of another program
    stdin: "pipe", // its end tells the copy that the member is gone
    stdout: "pipe",
    stderr: "pipe",
    signal,
  });
  let shortage = "";
  const look = setInterval(() => {
    shortage ||= diskShortage(dataDirectory, 0);
    if (shortage !== "") child.kill("SIGKILL");
  }, LOOK_MS);
  try {
    const [answer, words] = await Promise.all([child.stdout.text(), child.stderr.text()]);
    const code = await child.exited;
    if (shortage !== "") throw new Error(shortage);
    if (code === 0) return answer;
    throw new Error(
      words.trim() || `the restore exited with ${child.signalCode ?? `status ${code}`}`,
    );
  } finally {
    clearInterval(look);
    if (disk.exists(directory)) disk.remove(directory);
  }
}

function checkDisk(dataDirectory: string, neededBytes: number): void {
  const shortage = diskShortage(dataDirectory, neededBytes);
  if (shortage !== "") throw new Error(shortage);
}

/** Returns "" if there is enough space. */
function diskShortage(dataDirectory: string, neededBytes: number): string {
  const { bavail, bsize } = statfsSync(dataDirectory);
  const freeBytes = bavail * bsize;
  const wanted = neededBytes + SPARE_DISK_BYTES;
  if (freeBytes >= wanted) return "";
  return (
    `not enough disk space for a restore test: ${byteSizeText(freeBytes)} are ` +
    `free in ${dataDirectory}, and ${byteSizeText(wanted)} are needed`
  );
}

function checkMemory(options: Member["options"], neededBytes: number): void {
  const { memory, memoryLimitBytes, readMemoryLimit = () => memoryLimitBytes } = options;
  const freeBytes = Math.min(freemem(), readMemoryLimit() - memory.residentBytes());
  if (freeBytes >= neededBytes) return;
  throw new Error(
    "not enough memory for a restore test: " +
      `${byteSizeText(Math.max(0, freeBytes))} are free, and ${byteSizeText(neededBytes)} are needed`,
  );
}
