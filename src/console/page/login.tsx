import { useLayoutEffect, useRef } from "hono/jsx/dom";
import { useAction } from "./parts/action.ts";
import { useElementEffect } from "./parts/element-effect.ts";
import { ProblemNote } from "./parts/states.tsx";
import { hasDrafts } from "./state/drafts.ts";
import { interruptedWork } from "./state/open-work.ts";
import { sendWithTimeout } from "./state/requests.ts";
import { keepLogin, useSession } from "./state/session.ts";
import { useOutage } from "./state/status.ts";

/** Asks for user and password. With a client certificate no form is needed. */
export function Login() {
  const { login, state } = useSession();
  const form = useRef<HTMLFormElement>(null);
  const { isBusy, problem, run, clearProblem } = useAction(async () => {
    const given = new FormData(form.current!);
    const [name, password] = [String(given.get("name")), String(given.get("password"))];
    const body = JSON.stringify({ name, password });
    const answer = await sendWithTimeout("/v3/auth/authenticate", { method: "POST", body });
    keepLogin(name, (await answer.json()).token);
  });
  // The reason for a failure during an outage does not outlast it.
  useLayoutEffect(clearProblem, [useOutage()?.consequence]);
  const submit = (event: Event) => {
    event.preventDefault();
    void run();
  };
  // Above a view, the form leaves the focus alone, because the user may be typing.
  const focus = (element: HTMLFormElement) => {
    if (state === "ended") element.scrollIntoView({ block: "nearest" });
    else if (!element.contains(document.activeElement)) element.querySelector("input")!.focus();
  };
  useElementEffect(form, focus, []);
  return (
    <form ref={form} class={`login ${state}`} onSubmit={submit}>
      {login === null ? (
        <>
          <h1>Log in</h1>
          <p>Authentication is enabled. The console shows what your roles permit.</p>
          {interruptedWork !== undefined && (
            <p class="caution" role="status">
              A logout has interrupted the work of this tab: at least {interruptedWork}. No key is
              lost. To finish, log in and run it again.
            </p>
          )}
        </>
      ) : (
        <p role="alert">
          <strong>Your session has ended.</strong> Its token has expired, the user has changed, or a
          member has restarted. Nothing is updated or saved until you log in again.
          {hasDrafts() && " Your unsaved drafts are kept, unless another user logs in here."}
        </p>
      )}
      <label>
        User
        <input name="name" autocomplete="username" required />
      </label>
      <label>
        Password
        <input name="password" type="password" autocomplete="current-password" required />
      </label>
      <button type="submit" class="main" disabled={isBusy}>
        Log in
      </button>
      {problem !== "" && <ProblemNote text={problem} />}
    </form>
  );
}
