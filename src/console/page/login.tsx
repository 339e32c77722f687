import { useRef } from "hono/jsx/dom";
import { useAction } from "./parts/action.ts";
import { ProblemNote } from "./parts/states.tsx";
import { hasDrafts } from "./state/drafts.ts";
import { send } from "./state/requests.ts";
import { keepLogin } from "./state/session.ts";

/** Asks for user and password. With a client certificate no form is needed. */
export function Login() {
  const form = useRef<HTMLFormElement>(null);
  const { isBusy, problem, run } = useAction(async () => {
    const given = new FormData(form.current!);
    const [name, password] = [String(given.get("name")), String(given.get("password"))];
    const body = JSON.stringify({ name, password });
    const answer = await send("/v3/auth/authenticate", { method: "POST", body });
    keepLogin(name, (await answer.json()).token);
  });
  const submit = (event: Event) => {
    event.preventDefault();
    void run();
  };
  return (
    <form ref={form} class="login" onSubmit={submit}>
      <h1>Log in</h1>
      <p>Authentication is enabled. The console shows what your roles permit.</p>
      {hasDrafts() && (
        <p class="caution">Your unsaved drafts are kept, unless another user logs in here.</p>
      )}
      <label>
        User
        <input name="name" autocomplete="username" required autofocus />
      </label>
      <label>
        Password
        <input name="password" type="password" autocomplete="current-password" required />
      </label>
      {problem !== "" && <ProblemNote text={problem} />}
      <button type="submit" class="main" disabled={isBusy}>
        Log in
      </button>
    </form>
  );
}
