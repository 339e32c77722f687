/** Verifies a database file for a command, which need not pause for other work. */
import { runSteps } from "../../base/budget.ts";
import type { Disk } from "../../io/index.ts";
import { type VerifiedDatabase, verifyDatabase } from "../install/verify-database.ts";

export type DatabaseState =
  | { readonly kind: "missing" }
  | { readonly kind: "damaged"; readonly problem: string }
  | (VerifiedDatabase & { readonly kind: "whole" });

export function checkDatabase(disk: Disk, path: string): DatabaseState {
  if (!disk.exists(path)) return { kind: "missing" };
  const result = runSteps(verifyDatabase(disk, path));
  return typeof result === "string"
    ? { kind: "damaged", problem: result }
    : { ...result, kind: "whole" };
}

/** Returns why no member could start from the database, or null. */
export function databaseProblem(disk: Disk, path: string): string | null {
  const state = checkDatabase(disk, path);
  if (state.kind === "whole") return null;
  return state.kind === "damaged" ? state.problem : `${path}: the file is missing`;
}
