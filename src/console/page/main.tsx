import { render } from "hono/jsx/dom";
import { App } from "./app.tsx";
import { listenForHotkeys } from "./hotkeys.ts";
import { followLinks } from "./state/address.ts";
import { hasDrafts } from "./state/drafts.ts";
import { trackLeftDrafts } from "./state/open-work.ts";
import { guardSession, session } from "./state/session.ts";
import { pollStatus } from "./state/status.ts";
import { isJobRunning } from "./transfer/job.ts";

// Browsers resolve a relative icon again whenever the address changes.
const icon = document.querySelector<HTMLLinkElement>("link[rel=icon]")!;
icon.setAttribute("href", icon.href);
trackLeftDrafts();
guardSession();
followLinks();
listenForHotkeys();
pollStatus();
// A page cannot tell a reload from a closing tab, so the browser asks before either.
addEventListener("beforeunload", (event) => {
  if (session().state !== "closed" && (hasDrafts() || isJobRunning())) event.preventDefault();
});
render(<App />, document.getElementById("app")!);
