/**
 * User of this tab. The token is sent as a header and never as a cookie, so no other site can use
 * it.
 */
import { createStore } from "./store.ts";

export interface Session {
  readonly user: string | null;
  readonly token: string | null;
  /** True if the member requires a login. */
  readonly isLoginNeeded: boolean;
}

const STORED = "cairn-session";

function stored(): Session {
  const nobody = { user: null, token: null, isLoginNeeded: false };
  try {
    return { ...nobody, ...JSON.parse(sessionStorage.getItem(STORED) ?? "{}") };
  } catch {
    return nobody;
  }
}

const store = createStore(stored());

export function session(): Session {
  return store.get();
}

function change(next: Session): void {
  const { user, token } = next;
  if (token === null) sessionStorage.removeItem(STORED);
  else sessionStorage.setItem(STORED, JSON.stringify({ user, token }));
  store.set(next);
}

export function keepLogin(user: string, token: string): void {
  change({ user, token, isLoginNeeded: false });
}

/** Forgets the user and shows the login. */
export function askForLogin(): void {
  if (!session().isLoginNeeded) change({ user: null, token: null, isLoginNeeded: true });
}

export function useSession(): Session {
  return store.use();
}

export function onSessionChange(listener: () => void): void {
  store.subscribe(listener);
}
