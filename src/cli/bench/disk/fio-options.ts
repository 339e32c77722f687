/** The options of fio that `cairn bench disk` accepts, and its advice for the others. */
import { parseByteSize, SIZE_UNITS } from "../../../base/parse-byte-size.ts";
import { type FlagSet, type FlagSpec, stringFlag } from "../../args/index.ts";
import { badFlag, countFlag } from "../number-flags.ts";

export const FIO_EXAMPLE =
  "--rw=write --ioengine=sync --fdatasync=1 --directory=DIR --size=22m --bs=2300 --name=NAME";

export const FIO_FLAGS: readonly FlagSpec[] = [
  stringFlag("rw", "fio: write, to write each file once instead of running the usual tests"),
  stringFlag("ioengine", "fio: sync or psync"),
  stringFlag("fdatasync", "fio: 1, to sync after each write; required with --rw"),
  stringFlag("directory", "fio: the directory, instead of the argument"),
  stringFlag("bs", "fio: same as --block; the default with --rw is 4096"),
  stringFlag(
    "runtime",
    "fio: same as --seconds, or with a unit such as ms or m; with --rw, only a limit",
  ),
  countFlag("numjobs", "fio: same as --jobs", 1),
  stringFlag("name", "fio: label of the report"),
];

const SYNC_ADVICE = "use --fdatasync=1, because a member syncs each write with fdatasync";
const ENGINE_ADVICE = "use --ioengine=sync, because a member makes blocking, buffered writes";
const FILE_ADVICE = "use --directory, in which each job creates a temporary file";

/** Nearest equivalents of other options of fio. */
const ADVICE: ReadonlyMap<string, string> = new Map([
  ["readwrite", "use --rw=write"],
  ["blocksize", "use --bs"],
  ["bsrange", "use --bs"],
  ["filesize", "use --size"],
  ["io_size", "use --size"],
  ["filename", FILE_ADVICE],
  ["nrfiles", FILE_ADVICE],
  ["fsync", SYNC_ADVICE],
  ["end_fsync", SYNC_ADVICE],
  ["sync", SYNC_ADVICE],
  ["direct", "leave it out, because a member makes buffered writes"],
  ["iodepth", "use --numjobs for concurrent writes"],
  ["time_based", "use --runtime without --rw to run for a fixed time"],
  ["output-format", "use --json"],
  ["output", "redirect the standard output"],
  ["group_reporting", "leave it out, because the report always combines all jobs"],
]);

const SECONDS_PER_UNIT: Readonly<Record<string, number>> = {
  us: 1e-6,
  ms: 1e-3,
  s: 1,
  m: 60,
  h: 3600,
  d: 86_400,
};

export function adviceForFlag(name: string): string {
  return ADVICE.get(name) ?? `the supported form of fio's command is ${FIO_EXAMPLE}`;
}

/** Rejects the values with which fio would measure something else than this command does. */
export function checkFioValues(flags: FlagSet): void {
  const check = (name: string, values: readonly string[], advice: string): void => {
    if (!flags.changed(name) || values.includes(flags.text(name))) return;
    badFlag(`--${name}=${flags.text(name)} is not supported; ${advice}`);
  };
  check("rw", ["write"], "use --rw=write, or leave it out to include random writes and reads");
  check("ioengine", ["sync", "psync"], ENGINE_ADVICE);
  check("fdatasync", ["1"], SYNC_ADVICE);
  if (!flags.changed("rw")) return;
  if (!flags.changed("fdatasync")) badFlag(`--rw without syncs is not supported; ${SYNC_ADVICE}`);
  if (!flags.changed("size")) badFlag("--rw needs --size, such as --size=22m");
}

/** Returns which of two names of one setting was used, or `own` if neither was. */
export function usedName(flags: FlagSet, own: string, fio: string): string {
  if (!flags.changed(fio)) return own;
  if (flags.changed(own)) badFlag(`--${fio} and --${own} are the same setting; use only one`);
  return fio;
}

/** Parses a size as fio does, for which 1m and 1MB are powers of 1024, but 1MiB is a power of 1000. */
export function parseFioSize(text: string): number | null {
  const [, amount, unit] = /^(\d+)([kmgt])ib$/i.exec(text) ?? [];
  if (unit === undefined) return parseByteSize(text);
  return Number(amount) * 1000 ** SIZE_UNITS.indexOf(unit.toUpperCase());
}

/** Parses a time such as 90, 90s or 2m into seconds. Returns NaN for anything else. */
export function parseFioSeconds(text: string): number {
  const [, amount, unit = "s"] = /^(\d+(?:\.\d+)?)(us|ms|s|m|h|d)?$/.exec(text.toLowerCase()) ?? [];
  return Number(amount) * SECONDS_PER_UNIT[unit]!;
}
