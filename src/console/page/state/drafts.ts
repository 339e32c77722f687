/**
 * Keeps the unsaved text of the editor. Drafts are stored in the tab's sessionStorage, so that they survive a reload.
 * Browsers may write that storage to disk, so drafts that look like credentials are only kept in memory.
 */
import { looksSensitive } from "../text/sensitive.ts";
import { noteOpenWork } from "./open-work.ts";
import { keepUserState, readUserState } from "./session.ts";
import { createStore } from "./store.ts";
import type { Seen } from "./writes.ts";

/** Revision of a key that an edit is based on. */
export interface Base extends Seen {
  readonly value: string;
}

export interface Draft {
  /** Address of the editor that the draft belongs to. */
  readonly id: string;
  /** Name of the key as text. */
  readonly name: string;
  /** Name that the form was opened with, which is the prefix for a new key. */
  readonly initialName: string;
  readonly text: string;
  /** Time to live of a new key, or "". */
  readonly ttl: string;
  /** Null for a key that does not exist. */
  readonly base: Base | null;
}

export interface KeptDraft extends Draft {
  readonly survivesReload: boolean;
}

const store = createStore<readonly KeptDraft[]>(readUserState("draft "));
const countDrafts = (): void => noteOpenWork({ draftCount: store.get().length });
countDrafts();
store.subscribe(countDrafts);

export function findDraft(id: string): KeptDraft | undefined {
  return store.get().find((draft) => draft.id === id);
}

export function keepDraft(draft: Draft): void {
  discardDraft(draft.id);
  const isSensitive = looksSensitive(draft.name, [draft.text, draft.base?.value ?? ""]);
  const survivesReload =
    !isSensitive && keepUserState(`draft ${draft.id}`, { ...draft, survivesReload: true });
  store.set([...store.get(), { ...draft, survivesReload }]);
}

export function discardDraft(id: string): void {
  keepUserState(`draft ${id}`, null);
  store.set(store.get().filter((draft) => draft.id !== id));
}

export function useDrafts(): readonly KeptDraft[] {
  return store.use();
}

export function hasDrafts(): boolean {
  return store.get().length > 0;
}
