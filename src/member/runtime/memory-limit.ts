/** Memory limit of the member: the flag's value, or the limit of the control group. */
import { byteSizeText } from "../../base/byte-size.ts";
import { freeMemoryBytes } from "../../io/index.ts";
import { type MemberOptions, pageCacheShare } from "../../server/index.ts";
import { ConfigProblem } from "../settings/config-problem.ts";
import type { Config } from "../settings/flag-table.ts";
import { processMemory, systemLimit } from "./system-memory.ts";

/** Smallest useful limit. The runtime with an empty store already takes more than half of it. */
const LIMIT_BYTES_MIN = 128 * 1024 * 1024;

type MemoryOptions = Pick<
  MemberOptions,
  "pageCacheBytes" | "memoryLimitBytes" | "readMemoryLimit" | "memory"
>;

export function memoryOf(config: Config): MemoryOptions | ConfigProblem {
  const memoryLimitBytes = memoryLimitOf(config);
  if (memoryLimitBytes instanceof ConfigProblem) return memoryLimitBytes;
  const pageCacheBytes = Math.min(config["page-cache-bytes"], pageCacheShare(memoryLimitBytes));
  // The limit of a service or pod can change while the member runs.
  const readMemoryLimit = config["memory-limit"] === 0 ? systemLimit : undefined;
  const memory = processMemory();
  return { pageCacheBytes, memoryLimitBytes, readMemoryLimit, memory };
}

/** Returns the limit in bytes, Infinity if there is none. */
export function memoryLimitOf(config: Config): number | ConfigProblem {
  const given = config["memory-limit"];
  if (given === 0) return systemLimit();
  if (given >= LIMIT_BYTES_MIN) return given;
  const least = byteSizeText(LIMIT_BYTES_MIN);
  return new ConfigProblem("start", `--memory-limit must be at least ${least}, or 0`);
}

/** Returns how much more the control group can hold, or Infinity if it has no limit. */
export function controlGroupFreeBytes(): number {
  return freeMemoryBytes(processMemory(), systemLimit());
}
