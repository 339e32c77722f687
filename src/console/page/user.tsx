import { useState } from "hono/jsx/dom";
import { Confirmation } from "./parts/dialog.tsx";
import { allOpenWork, forgetOpenWork } from "./state/open-work.ts";
import { logOut, useSession } from "./state/session.ts";
import { useConnection } from "./state/status.ts";
import { countOf } from "./text/format.ts";

/** Names the user, and asks before a logout that would discard work in any of the user's tabs. */
export function User() {
  const { login } = useSession();
  const { status } = useConnection();
  const [losses, setLosses] = useState<readonly string[]>([]);
  // A user with a client certificate cannot log out.
  if (login === null) return status?.user ? <span class="user">{status.user}</span> : null;
  const onClick = () => {
    const found = lossesOfLogout();
    if (found.length > 0) setLosses(found);
    else logOut();
  };
  const onConfirm = () => {
    forgetOpenWork();
    logOut();
  };
  return (
    <div class="user">
      {login.user}{" "}
      <button type="button" class="quiet" onClick={onClick}>
        Log out
      </button>
      {losses.length > 0 && (
        <Confirmation
          title="Log out"
          action="Discard and log out"
          onConfirm={onConfirm}
          onClose={() => setLosses([])}
        >
          Logging out {losses.join(", and ")}. It applies to all of your tabs, including closed
          ones.
        </Confirmation>
      )}
    </div>
  );
}

function lossesOfLogout(): string[] {
  const tabs = allOpenWork();
  const draftCount = tabs.reduce((sum, tab) => sum + tab.draftCount, 0);
  const drafts = draftCount > 0 ? [`discards ${countOf(draftCount, "unsaved draft")}`] : [];
  const jobs = tabs.flatMap(({ progress }) =>
    progress ? `stops a running job (${progress})` : [],
  );
  return [...drafts, ...jobs];
}
