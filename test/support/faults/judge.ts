// Builds and runs the judge, the Go program in the folder of that name.

import { existsSync, readdirSync, readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { repositoryDirectory } from "../reference.ts";

/** Go with the sources of etcd's client, as .ci/checkers installs it. */
const GO = "go-with-etcd";
const SOURCES = join(import.meta.dir, "judge");
const REFERENCE = join(repositoryDirectory, ".reference");

/** Any of these figures of a cell is a bug, whatever other stores do. */
export const VIOLATIONS = [
  "staleReads",
  "wrongEvents",
  "doubledWrites",
  "earlyExpiries",
  "unhealthyMembers",
];

/** judge/report.go describes the fields. */
export interface Report {
  readonly figures: Record<string, number>;
  readonly calls: Record<string, { began: number[]; failed: number[] }>;
  readonly errors: Record<string, { count: number; firstSeconds: number; lastSeconds: number }>;
}

/** Returns the path of the executable, which is built once for each version of its sources. */
export async function buildJudge(): Promise<string> {
  const texts = readdirSync(SOURCES)
    .sort()
    .map((name) => readFileSync(join(SOURCES, name), "utf8"));
  const program = join(REFERENCE, `judge-${Bun.hash(texts.join()).toString(16)}`);
  if (existsSync(program)) return program;
  const go = Bun.which(GO, { PATH: `${process.env.PATH}:${REFERENCE}/checkers/usr/bin` });
  if (go === null) throw new Error(`${GO} is missing: run .ci/checkers .reference/checkers go`);
  const built = `${program}.${process.pid}`;
  await Bun.$`${go} build -o ${built} .`.cwd(SOURCES);
  renameSync(built, program);
  return program;
}

/** Resolves when the load has begun, with a function that ends it. */
export async function startJudge(
  program: string,
  endpoints: readonly string[],
  isQuiet = false,
  hasBursts = false,
): Promise<() => Promise<Report>> {
  const child = Bun.spawn([program, `-quiet=${isQuiet}`, `-bursts=${hasBursts}`, ...endpoints], {
    stdin: "pipe",
  });
  const reader = child.stdout.getReader();
  if ((await reader.read()).done) throw new Error("the judge did not start");
  reader.releaseLock();
  return async () => {
    await child.stdin.end();
    return JSON.parse(Buffer.concat(await Array.fromAsync(child.stdout)).toString());
  };
}
