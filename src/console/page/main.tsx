import { render } from "hono/jsx/dom";
import { App } from "./app.tsx";
import { listenForHotkeys } from "./hotkeys.ts";
import { followLinks } from "./state/address.ts";
import { warnBeforeLosingDrafts } from "./state/drafts.ts";
import { pollStatus } from "./state/status.ts";

followLinks();
listenForHotkeys();
pollStatus();
warnBeforeLosingDrafts();
render(<App />, document.getElementById("app")!);
