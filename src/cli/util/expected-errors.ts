/** Reports a problem with a member's files in one line, instead of as an internal error. */
import { NewerFormat } from "../../base/newer-format.ts";
import { isCorruption } from "../../database/index.ts";
import { DiskError } from "../../io/index.ts";
import { EtcdProblem } from "../../migrate/index.ts";
import { StartProblem } from "../../storage/index.ts";
import { RepairProblem, RestoreProblem } from "../../storage/offline/index.ts";
import { WalDamage } from "../../wal/index.ts";
import { ExitCode, ExitError } from "../args/index.ts";

const EXPECTED = [
  DiskError,
  EtcdProblem,
  NewerFormat,
  RepairProblem,
  RestoreProblem,
  StartProblem,
  WalDamage,
];

export function isExpected(error: unknown): error is Error {
  return isCorruption(error) || EXPECTED.some((kind) => error instanceof kind);
}

export async function withExpectedErrors(run: () => Promise<void> | void): Promise<void> {
  try {
    await run();
  } catch (error) {
    if (!isExpected(error)) throw error;
    fail(error.message);
  }
}

export function fail(message: string): never {
  throw new ExitError(ExitCode.error, message);
}
