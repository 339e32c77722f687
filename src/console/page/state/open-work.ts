/**
 * Tells a user's tabs what a logout would discard in the others. The entries are in localStorage, because a tab in the
 * background may not respond to a message. They have only numbers, and never a name or a value.
 */
import {
  keepUserState,
  onSessionChange,
  ownerOfTab,
  readUserState,
  SCOPE,
  whenLoggedOut,
} from "./session.ts";

export interface OpenWork {
  readonly draftCount: number;
  /** Progress of a running write of many keys, such as "320 of 20,000 keys moved". */
  readonly progress: string | undefined;
}

const START = `${SCOPE}work `;
const OWN_KEY = START + crypto.getRandomValues(new Uint32Array(2)).join();
const NO_WORK: OpenWork = { draftCount: 0, progress: undefined };

let own = NO_WORK;

/** Progress of the write that a logout has interrupted in this tab. It is reported once. */
export const interruptedWork = readUserState<OpenWork>("interrupted")[0]?.progress;
keepUserState("interrupted", null);

whenLoggedOut(() => {
  if (own.progress !== undefined) keepUserState("interrupted", { progress: own.progress });
});
onSessionChange(() => noteOpenWork({}));

export function noteOpenWork(changed: Partial<OpenWork>): void {
  own = { ...own, ...changed };
  publish(OWN_KEY, own);
}

/**
 * Keeps an entry for the stored drafts while the tab shows another site, or is closed and can be reopened. It must be
 * called before `guardSession`, whose listener closes the session.
 */
export function trackLeftDrafts(): void {
  for (const { key } of readUserState<{ key: string }>("left")) publish(key, NO_WORK);
  keepUserState("left", null);
  addEventListener("pagehide", () => {
    const key = `${OWN_KEY} left`;
    const draftCount = readUserState("draft ").length;
    if (draftCount > 0 && keepUserState("left", { key })) publish(key, { ...NO_WORK, draftCount });
  });
}

function publish(key: string, work: OpenWork): void {
  const user = ownerOfTab();
  const isOpen = user !== undefined && (work.draftCount > 0 || work.progress !== undefined);
  try {
    if (isOpen) localStorage.setItem(key, JSON.stringify({ ...work, user }));
    else localStorage.removeItem(key);
  } catch {
    // Without the storage, a logout asks only about the work of its own tab.
  }
}

/** Returns the entries of the user's other tabs by their keys. */
function otherTabs(): [key: string, work: OpenWork][] {
  try {
    return Object.entries(localStorage)
      .filter(([key]) => key.startsWith(START) && key !== OWN_KEY)
      .map(([key, text]): [string, OpenWork & { user: string }] => [key, JSON.parse(text)])
      .filter(([, { user }]) => user === ownerOfTab());
  } catch {
    return [];
  }
}

/** Returns the work of each of the user's tabs. */
export function allOpenWork(): OpenWork[] {
  return [own, ...otherTabs().map(([, work]) => work)];
}

/** Removes the entries of the other tabs before a logout, because a tab that has crashed leaves its own behind. */
export function forgetOpenWork(): void {
  for (const [key] of otherTabs()) localStorage.removeItem(key);
}
