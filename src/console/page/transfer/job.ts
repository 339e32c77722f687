/**
 * Runs a write of many keys outside of any view, so that its report outlives an expired session. The progress is
 * also kept in sessionStorage, so that the page can report an interruption by a reload.
 */
import type { Store } from "../../../transfer/index.ts";
import { goTo } from "../state/address.ts";
import type { KeyName } from "../state/key-name.ts";
import { noteOpenWork } from "../state/open-work.ts";
import { keepUserState, readUserState } from "../state/session.ts";
import { createStore } from "../state/store.ts";
import { refreshKeys } from "../state/writes.ts";
import { countOf, countText } from "../text/format.ts";
import { memberStore } from "./member-store.ts";

/** Keys that have the same outcome. */
export interface KeyGroup {
  /** Words that follow the number of keys, such as "to create". */
  readonly label: string;
  readonly count: number;
  /** The first keys, with their source if it has another name. */
  readonly examples: readonly { readonly from?: KeyName | undefined; readonly to: KeyName }[];
}

export interface Progress {
  /** Number of keys whose transactions were confirmed. */
  readonly done: number;
  readonly transactions: number;
  readonly skipped: readonly KeyGroup[];
  /** Whether one more transaction may have been applied without being confirmed. */
  readonly isInDoubt: boolean;
  readonly note?: string | undefined;
}

export interface JobDescription {
  readonly title: string;
  /** Past participle for the report, such as "moved". */
  readonly verb: string;
  readonly total: number;
  /** How to finish the work after an interruption. */
  readonly advice: string;
  /** Address that is shown once the work is complete. */
  readonly destination: string;
}

export interface Job extends JobDescription, Progress {
  readonly state: "running" | "complete" | "stopped" | "failed";
  readonly error?: string;
}

export type Work = (
  store: Store,
  signal: AbortSignal,
  report: (progress: Progress) => void,
) => Promise<void>;

const current = createStore<Job | null>(interruptedJob());
let stop = new AbortController();

function interruptedJob(): Job | null {
  const [job = null] = readUserState<Job>("job");
  if (job?.state !== "running") return job;
  return { ...job, state: "failed", isInDoubt: true, error: "The page was reloaded or closed." };
}

function update(job: Job | null): void {
  current.set(job);
  keepUserState("job", job?.state === "complete" ? null : job);
  noteOpenWork({ progress: job?.state === "running" ? progressText(job) : undefined });
}

/** Returns a text such as "320 of 20,000 keys moved". */
export function progressText({ done, total, verb }: Job): string {
  return `${countText(done)} of ${countOf(total, "key")} ${verb}`;
}

/** Runs the work while its progress is shown, and returns whether it was completed. */
export async function runJob(description: JobDescription, work: Work): Promise<boolean> {
  if (isJobRunning()) return false;
  stop = new AbortController();
  const { signal } = stop;
  const change = (fields: Partial<Job>): void => update({ ...current.get()!, ...fields });
  const progress = { done: 0, transactions: 0, skipped: [], isInDoubt: false };
  update({ ...description, ...progress, state: "running" });
  try {
    await work(memberStore(signal), signal, change);
    change({ state: "complete" });
    goTo(description.destination);
    return true;
  } catch (error) {
    if (error === signal.reason) change({ state: "stopped" });
    else change({ state: "failed", error: (error as Error).message });
    return false;
  } finally {
    refreshKeys();
  }
}

/** Stops the work after the current transaction. */
export function stopJob(): void {
  stop.abort();
}

export function dismissJob(): void {
  update(null);
}

export function isJobRunning(): boolean {
  return current.get()?.state === "running";
}

export function useJob(): Job | null {
  return current.use();
}
