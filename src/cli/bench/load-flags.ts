/** Flags of put, range and txn for the amount of load and the choice of keys. */
import { boolFlag, durationFlag, type FlagSet, type FlagSpec, sizeFlag } from "../args/index.ts";
import { CLIENTS_MAX, CONNECTIONS_MAX } from "./connection-flags.ts";
import { ASCII_FLAG } from "./context.ts";
import type { LoadPlan } from "./load/load-run.ts";
import type { KeyChoice } from "./load/request-source.ts";
import { badFlag, boundedNumber, countFlag } from "./number-flags.ts";

/** Keeps the keys of put, range and txn apart from those of applications. */
export const LOAD_PREFIX = "/cairn-bench/keys/";
export const RATE_MAX = 10_000_000;
export const KEY_BYTES_MAX = 1 << 20;
export const VALUE_BYTES_MAX = 16 << 20;
const TOTAL_MAX = 1e12;
const KEY_SPACE_MAX = 1e15;

export const LOAD_FLAGS: readonly FlagSpec[] = [
  countFlag(
    "clients",
    "number of concurrent clients, each of which sends one request at a time",
    1,
  ),
  countFlag("total", "number of requests", 10_000),
  durationFlag(
    "duration",
    "run for this long; --total then applies only if you set it explicitly",
    "0s",
  ),
  countFlag(
    "rate",
    "requests per second (0: no limit); latency is measured from each request's scheduled time",
    0,
  ),
  boolFlag("json", "print the report as JSON"),
  ASCII_FLAG,
];

export const KEY_FLAGS: readonly FlagSpec[] = [
  sizeFlag("key-size", `size of a key in bytes, after the prefix ${LOAD_PREFIX}`, 8),
  countFlag("key-space-size", "number of different keys", 1),
  boolFlag("sequential-keys", "use the keys sequentially instead of at random"),
];

export const VALUE_FLAG: FlagSpec = sizeFlag("val-size", "size of a value in bytes", 8);

export function loadPlan(flags: FlagSet): LoadPlan {
  const clients = boundedNumber(flags, "clients", 1, CLIENTS_MAX);
  const connections = boundedNumber(flags, "conns", 1, CONNECTIONS_MAX);
  if (connections > clients) badFlag("--conns must not exceed --clients");
  const durationMs = flags.number("duration");
  if (durationMs < 0) badFlag("--duration must not be negative");
  const isTimed = durationMs > 0;
  const total = boundedNumber(flags, "total", 1, TOTAL_MAX);
  return {
    clients,
    connections,
    total: isTimed && !flags.changed("total") ? Number.POSITIVE_INFINITY : total,
    durationMs: isTimed ? durationMs : Number.POSITIVE_INFINITY,
    ratePerSecond: boundedNumber(flags, "rate", 0, RATE_MAX),
  };
}

export function keyChoice(flags: FlagSet, random: () => number): KeyChoice {
  const keyBytes = boundedNumber(flags, "key-size", 1, KEY_BYTES_MAX);
  const keySpaceSize = boundedNumber(flags, "key-space-size", 1, KEY_SPACE_MAX);
  if (String(keySpaceSize - 1).length > keyBytes) {
    badFlag(`--key-size ${keyBytes} is too small for ${keySpaceSize} different keys`);
  }
  const isSequential = flags.flag("sequential-keys");
  return { prefix: LOAD_PREFIX, keyBytes, keySpaceSize, isSequential, random };
}
