/** Polls the status of the serving member, which every view depends on. */
import type { MemberStatus } from "../../../api/answers/index.ts";
import { type Outage, outageOf, unreachableOutage } from "../text/outage.ts";
import { getJson, serializableReads } from "./requests.ts";
import { confirmUser, dropLogin, endSession, onSessionChange, session } from "./session.ts";
import { createStore } from "./store.ts";

export interface Connection {
  /** Latest status that the member has reported. */
  readonly status: MemberStatus | undefined;
  /** `connecting` lasts until the first request for the current user has ended. */
  readonly state: "connecting" | "connected" | "unreachable";
}

const POLL_MS = 2000;
const TIMEOUT_MS = 5000;

const store = createStore<Connection>({ status: undefined, state: "connecting" });

export function pollStatus(): void {
  let timer = 0;
  let latest = 0;
  /** Whether the member has accepted a user since this page was loaded. */
  let hasHadUser = false;
  const poll = async (): Promise<void> => {
    clearTimeout(timer);
    const own = ++latest;
    const next = await readConnection();
    if (own !== latest) return;
    if (next.state === "connected") {
      hasHadUser ||= next.status!.user !== null;
      followCaller(next.status!, hasHadUser);
    }
    serializableReads.set(needsSerializableReads(next));
    if (JSON.stringify(next) !== JSON.stringify(store.get())) store.set(next);
    if (!document.hidden) timer = window.setTimeout(poll, POLL_MS);
  };
  document.addEventListener("visibilitychange", poll);
  let previous = session().state;
  onSessionChange(() => {
    const { state } = session();
    // A new view waits for the permissions of the user who has just logged in. One that is open keeps its forms.
    if (state === "open" && previous === "needed")
      store.set({ ...store.get(), state: "connecting" });
    previous = state;
    if (state !== "closed") void poll();
  });
  void poll();
}

/** Makes the session agree with the member, which alone decides who is logged in. */
function followCaller(
  { user, isRoot, hasLeader, isCatchingUp }: MemberStatus,
  hasHadUser: boolean,
): void {
  // A member that is catching up may not know a valid token yet.
  if (user === null && isCatchingUp && hasHadUser) return;
  if (user !== null) confirmUser(user);
  else if (isRoot) dropLogin();
  // A member that is starting calls nobody root, even without authentication. If a stored token had expired before
  // this page was loaded, whoever has loaded it must not see the drafts.
  else if (session().login !== null || (hasLeader && !isCatchingUp)) endSession(hasHadUser);
}

/**
 * An unreachable member counts too: reads that wait for a leader can occupy all of the browser's connections, so that
 * no status request gets through until they are replaced.
 */
function needsSerializableReads({ status, state }: Connection): boolean {
  if (state === "unreachable") return true;
  return status !== undefined && (!status.hasLeader || status.isCutOff || status.isLearner);
}

async function readConnection(): Promise<Connection> {
  try {
    const status = await getJson<MemberStatus>("/status", AbortSignal.timeout(TIMEOUT_MS));
    return { status, state: "connected" };
  } catch {
    return { status: store.get().status, state: "unreachable" };
  }
}

export const { get: connection, use: useConnection } = store;

export function useOutage(): Outage | null {
  const { status, state } = useConnection();
  if (state === "unreachable") return unreachableOutage(status?.name);
  return status === undefined ? null : outageOf(status);
}
