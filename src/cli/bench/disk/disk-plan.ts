/** Plans a disk run: reads the flags and lists the series to measure, in order. */

import { parseByteSize } from "../../../base/parse-byte-size.ts";
import type { FlagSet } from "../../args/index.ts";
import { badFlag, boundedNumber } from "../number-flags.ts";
import { checkFioValues, parseFioSeconds, parseFioSize, usedName } from "./fio-options.ts";

export const PAGE_BYTES = 4096;
/**
 * Sizes of a single WAL write: one small put, the size that etcd recommends for fio, a batch of a
 * busy member.
 */
const APPEND_BYTES: readonly number[] = [300, 2300, 16_384];
const GROWING_BYTES = 2300;
const FILE_BYTES_MIN = 64 * 1024;
const FILE_BYTES_MAX = 1024 ** 4;
const JOBS_MAX = 64;
const SECONDS_MAX = 24 * 3600;
const BLOCK_BYTES_MAX = 16 << 20;

/** `append-allocated` is fio's `--rw=write`: one pass over a file whose space is allocated, but not written yet. */
export type SeriesKind =
  "append-prepared" | "append-allocated" | "append-growing" | "page-write" | "page-read";

export interface Series {
  readonly kind: SeriesKind;
  readonly blockBytes: number;
  /** Duration of the series, for all its jobs together. For `append-allocated`, it is only a limit. */
  readonly durationMs: number;
}

export interface DiskPlan {
  readonly name: string;
  /** True with `--rw`, whose only series is `append-allocated`. */
  readonly isSinglePass: boolean;
  readonly directory: string;
  readonly fileBytes: number;
  readonly jobs: number;
  readonly series: readonly Series[];
}

export function diskPlan(flags: FlagSet): DiskPlan {
  checkFioValues(flags);
  const directories = flags.words.concat(flags.changed("directory") ? flags.text("directory") : []);
  if (directories.length > 1) badFlag("disk takes at most one directory, and no job file");
  const isSinglePass = flags.changed("rw");
  const fileBytes = byteSize(flags, "size", isSinglePass ? 1 : FILE_BYTES_MIN, FILE_BYTES_MAX);
  const blockFlag = usedName(flags, "block", "bs");
  const block = flags.changed(blockFlag) ? byteSize(flags, blockFlag, 1, BLOCK_BYTES_MAX) : null;
  const seriesOf = isSinglePass ? singlePass : timedSeries;
  return {
    name: flags.text("name"),
    isSinglePass,
    directory: directories[0] ?? ".",
    fileBytes,
    jobs: boundedNumber(flags, usedName(flags, "jobs", "numjobs"), 1, JOBS_MAX),
    series: seriesOf(flags, fileBytes, block),
  };
}

function secondsOf(flags: FlagSet): number {
  const name = usedName(flags, "seconds", "runtime");
  const seconds = name === "runtime" ? parseFioSeconds(flags.text(name)) : Number(flags.text(name));
  // To fio, a runtime of 0 means no limit.
  if (flags.changed("rw") && (!flags.changed(name) || seconds === 0)) return Infinity;
  if (!(seconds > 0 && seconds <= SECONDS_MAX))
    badFlag(`--${name} must be a number greater than 0, and at most ${SECONDS_MAX} seconds`);
  return seconds;
}

function singlePass(flags: FlagSet, fileBytes: number, block: number | null): Series[] {
  const blockBytes = block ?? PAGE_BYTES;
  if (blockBytes > fileBytes) badFlag(`--size must be at least one block of ${blockBytes} bytes`);
  return [{ kind: "append-allocated", blockBytes, durationMs: secondsOf(flags) * 1000 }];
}

function timedSeries(flags: FlagSet, fileBytes: number, block: number | null): Series[] {
  if (block !== null && block * 4 > fileBytes)
    badFlag("--size must be at least four times --block");
  const kinds: [SeriesKind, number][] = [
    ...(block === null ? APPEND_BYTES : [block]).map((bytes): [SeriesKind, number] => [
      "append-prepared",
      bytes,
    ]),
    ["page-write", PAGE_BYTES],
    ["page-read", PAGE_BYTES],
    ["append-growing", block ?? GROWING_BYTES],
  ];
  const durationMs = (secondsOf(flags) * 1000) / kinds.length;
  return kinds.map(([kind, blockBytes]) => ({ kind, blockBytes, durationMs }));
}

export function seriesName({ kind, blockBytes }: Series): string {
  switch (kind) {
    case "append-prepared":
      return `append ${blockBytes} B + fdatasync, preallocated`;
    case "append-allocated":
      return `append ${blockBytes} B + fdatasync, as fio`;
    case "append-growing":
      return `append ${blockBytes} B + fdatasync, growing`;
    case "page-write":
      return `random ${blockBytes} B write + fdatasync`;
    case "page-read":
      return `random ${blockBytes} B read`;
  }
}

function byteSize(flags: FlagSet, name: string, least: number, most: number): number {
  const text = flags.text(name);
  const bytes = flags.changed("rw") ? parseFioSize(text) : parseByteSize(text);
  if (bytes === null)
    badFlag(
      `--${name}: invalid size ${JSON.stringify(text)}; expected a value such as 4096 or 64M`,
    );
  if (bytes < least || bytes > most) {
    badFlag(`--${name} must be between ${least} and ${most} bytes`);
  }
  return bytes;
}
