/**
 * Keeps the unsaved text of the editor. Drafts are stored in the tab's sessionStorage, so that they survive a reload.
 * Browsers may write that storage to disk, so drafts that look like credentials are only kept in memory.
 */
import { looksSensitive } from "../text/sensitive.ts";
import { ROOT } from "./address.ts";
import { onSessionChange, session, useSession } from "./session.ts";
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
  /** Null if it was written without a login. */
  readonly user: string | null;
  readonly survivesReload: boolean;
}

/** A proxy may serve several clusters from one origin. */
const STORAGE_PREFIX = `cairn-draft ${ROOT} `;

const store = createStore<readonly KeptDraft[]>(storedDrafts());

// Drafts contain stored values, which the next user of the tab may not be allowed to read.
onSessionChange(() => {
  if (session().user === null) return;
  for (const draft of store.get()) {
    if (!isOwn(draft)) remove(draft);
    else if (draft.user === null) keepDraft(draft);
  }
});

function storedDrafts(): KeptDraft[] {
  try {
    return Object.keys(sessionStorage)
      .filter((key) => key.startsWith(STORAGE_PREFIX))
      .map((key) => JSON.parse(sessionStorage.getItem(key)!));
  } catch {
    return [];
  }
}

function storageKey({ user, id }: KeptDraft): string {
  return STORAGE_PREFIX + JSON.stringify([user, id]);
}

/** Returns false if the storage is full or disabled. */
function persist(draft: KeptDraft): boolean {
  try {
    sessionStorage.setItem(storageKey(draft), JSON.stringify(draft));
    return true;
  } catch {
    return false;
  }
}

function isOwn({ user }: KeptDraft): boolean {
  return user === null || user === session().user;
}

export function findDraft(id: string): KeptDraft | undefined {
  return store.get().find((draft) => draft.id === id && isOwn(draft));
}

export function keepDraft(draft: Draft): void {
  discardDraft(draft.id);
  const kept = { ...draft, user: session().user, survivesReload: true };
  const isSensitive = looksSensitive(draft.name, [draft.text, draft.base?.value ?? ""]);
  store.set([...store.get(), { ...kept, survivesReload: !isSensitive && persist(kept) }]);
}

export function discardDraft(id: string): void {
  const draft = findDraft(id);
  if (draft !== undefined) remove(draft);
}

function remove(draft: KeptDraft): void {
  if (draft.survivesReload) sessionStorage.removeItem(storageKey(draft));
  store.set(store.get().filter((other) => other !== draft));
}

/** Returns the drafts of the current user. */
export function useDrafts(): readonly KeptDraft[] {
  useSession();
  return store.use().filter(isOwn);
}

/** Returns whether any user has a draft in this tab. */
export function hasDrafts(): boolean {
  return store.get().length > 0;
}
