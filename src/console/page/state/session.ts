/**
 * Owns the user's state in this tab: the login, everything in the tab's storage, and the entries of its history. State
 * in memory needs no cleanup, because a page never outlives its user. The token is sent as a header and never as a
 * cookie, so no other site can use it.
 */
import { addressOf, goTo, ROOT } from "./address.ts";
import { createStore } from "./store.ts";

interface Login {
  /** Marks the history entries of this login. All tabs of a user have the same one until the user logs out. */
  readonly id: string;
  readonly user: string;
  /** Null once the member has rejected it. */
  readonly token: string | null;
}

export interface Session {
  readonly login: Login | null;
  /**
   * Requests are only sent while it is "open". With "needed", the login form replaces the view. With "ended", it is
   * above the view, and with "renewing", in front of it. A "closed" page is blank, and about to be replaced.
   */
  readonly state: "open" | "needed" | "ended" | "renewing" | "closed";
}

/** A proxy may serve several clusters from one origin. */
export const SCOPE = `cairn ${ROOT} `;

/** Returns the stored values whose names begin with a text. */
export function readUserState<Value>(start: string): Value[] {
  try {
    return storageKeys(start).map((key) => JSON.parse(sessionStorage.getItem(key)!));
  } catch {
    return [];
  }
}

/** Stores a value until the logout, or removes it if it is null. Returns false if the storage is full or disabled. */
export function keepUserState(name: string, value: object | null): boolean {
  if (session().state === "closed") return false;
  try {
    if (value === null) sessionStorage.removeItem(SCOPE + name);
    else sessionStorage.setItem(SCOPE + name, JSON.stringify(value));
    return true;
  } catch {
    return false;
  }
}

/** Returns no keys if the storage is disabled. */
function storageKeys(start: string): string[] {
  try {
    return Object.keys(sessionStorage).filter((key) => key.startsWith(SCOPE + start));
  } catch {
    return [];
  }
}

/**
 * Runs an operation on the entry of localStorage that holds the ID of a user's login until the logout. It tells a tab
 * that was not running then that its login has ended. Returns undefined if the storage is full or disabled.
 */
function withSharedId<Result>(
  user: string,
  operation: (key: string) => Result,
): Result | undefined {
  try {
    return operation(`${SCOPE}login ${user}`);
  } catch {
    return undefined;
  }
}

function sharedIdOf(user: string): string | null | undefined {
  return withSharedId(user, (key) => localStorage.getItem(key));
}

function clearUserState(): void {
  for (const key of storageKeys("")) sessionStorage.removeItem(key);
}

/** Returns the tab's login, unless its user has logged out in another tab since. */
function storedLogin(): Login | null {
  const [login = null] = readUserState<Login>("login");
  const id = login === null ? undefined : sharedIdOf(login.user);
  if (id === undefined || id === login?.id) return login;
  clearUserState();
  return null;
}

const stored = storedLogin();
const store = createStore<Session>({
  login: stored,
  state: stored?.token === null ? "needed" : "open",
});
/** User to whom the tab's state belongs. It is remembered while authentication is disabled. */
let owner: string | undefined = stored?.user ?? readUserState<{ user: string }>("owner")[0]?.user;
/** Address of the link that has loaded this page, until a user has seen its view. */
let unseenLink: string | undefined;
let onLogout: () => void = () => {};
/** Carries the name of a user who logs out to the other tabs, including those of the page /api. */
let logouts: BroadcastChannel | undefined;

export const { get: session, use: useSession, subscribe: onSessionChange } = store;

function change(login: Login | null, state: Session["state"]): void {
  if (session().state === "closed") return;
  keepUserState("login", login);
  history.replaceState(login?.id ?? null, "");
  store.set({ login, state });
}

export function keepLogin(user: string, token: string): void {
  const { login } = session();
  const ownId = login?.user === user ? login.id : null;
  const id = sharedIdOf(user) ?? ownId ?? crypto.getRandomValues(new Uint32Array(2)).join();
  withSharedId(user, (key) => localStorage.setItem(key, id));
  if (adopt(user)) change({ id, user, token }, "open");
  else startOver({ id, user, token }, currentLink() === unseenLink ? unseenLink : undefined);
}

/** Continues as the user whom the member reports, as for a certificate. Starts over if the tab's state is another's. */
export function confirmUser(user: string): void {
  const { login, state } = session();
  if (state === "closed" || login?.token === null) return;
  unseenLink = undefined;
  if (!adopt(user)) startOver(null);
  else if (state !== "open") change(null, "open");
}

/** Returns the user to whom the tab's state belongs, unless the page is about to be replaced. */
export function ownerOfTab(): string | undefined {
  return session().state === "closed" ? undefined : owner;
}

/** Returns false if the tab's state belongs to another user. */
function adopt(user: string): boolean {
  owner ??= user;
  if (owner === user) keepUserState("owner", { user });
  return owner === user;
}

/** Sets the function that runs in each tab of a user who logs out, after the tab's storage has been cleared. */
export function whenLoggedOut(listener: () => void): void {
  onLogout = listener;
}

/** Asks for a login. A view that a user has opened stays, so that no typing is lost. */
export function endSession(hasView = true): void {
  const { login, state } = session();
  if (state !== "open") return;
  change(login && { ...login, token: null }, login !== null && hasView ? "ended" : "needed");
}

/** Moves the login form of an ended session in front of an open dialog, or back. */
export function setRenewing(isRenewing: boolean): void {
  const { login, state } = session();
  if (state === "ended" || state === "renewing") change(login, isRenewing ? "renewing" : "ended");
}

/** Continues without a login, because authentication is disabled. */
export function dropLogin(): void {
  const { login, state } = session();
  unseenLink = undefined;
  if (login !== null || state !== "open") change(null, "open");
}

export function logOut(): void {
  const user = session().login?.user ?? "";
  withSharedId(user, (key) => localStorage.removeItem(key));
  logouts?.postMessage(user);
  startOver(null);
}

/** Omits the fragment, with which a page that replaces itself would only scroll. */
function currentLink(): string {
  return location.pathname + location.search;
}

function startOver(next: Login | null, address = addressOf("")): void {
  clearUserState();
  keepUserState("login", next);
  if (next === null) onLogout();
  close();
  // A page that replaces itself keeps the state of its history entry.
  if (address === unseenLink) history.replaceState(null, "");
  location.replace(address);
}

function close(): void {
  store.set({ login: null, state: "closed" });
  document.body.replaceChildren();
  document.title = "cairn";
}

/** Keeps the browser's history from bringing back anything of another login. It must be called before `followLinks`. */
export function guardSession(): void {
  const checkEntry = (): void => {
    const id = session().login?.id ?? null;
    if (history.state !== null && history.state !== id) goTo(addressOf(""), true);
    history.replaceState(id, "");
  };
  if (history.state === null && session().login !== null) unseenLink = currentLink();
  checkEntry();
  addEventListener("popstate", checkEntry);
  // A page in the back/forward cache would miss a logout, so it is emptied, and loaded again if the user returns.
  addEventListener("pagehide", close);
  addEventListener(
    "pageshow",
    (event) => (event as PageTransitionEvent).persisted && location.reload(),
  );
  logouts = new BroadcastChannel(SCOPE);
  logouts.onmessage = ({ data }) => data === owner && startOver(null);
}
