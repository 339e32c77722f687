/** Draws the frame around all views. */
import { type Child, ErrorBoundary, useEffect } from "hono/jsx/dom";
import type { MemberStatus } from "../../api/answers/index.ts";
import { Access } from "./access/access.tsx";
import { Archive } from "./archive/archive.tsx";
import { ContextBar } from "./context-bar.tsx";
import { Help } from "./help.tsx";
import { Keys } from "./keys/keys.tsx";
import { Leases } from "./leases/leases.tsx";
import { Load } from "./load/load.tsx";
import { Login } from "./login.tsx";
import { OutageBanner } from "./outage-banner.tsx";
import { Overview } from "./overview/overview.tsx";
import { Dialog } from "./parts/dialog.tsx";
import { Logo } from "./parts/icon.tsx";
import { ProblemNote, Waiting } from "./parts/states.tsx";
import { addressOf, useAddress } from "./state/address.ts";
import { displayedName } from "./state/key-name.ts";
import { type May, ownStart, useMay } from "./state/permissions.ts";
import { setRenewing, useSession } from "./state/session.ts";
import { useConnection } from "./state/status.ts";
import { JobDialog } from "./transfer/job-dialog.tsx";
import { User } from "./user.tsx";

interface View {
  readonly path: string;
  readonly name: string;
  readonly show: () => Child;
  readonly isAllowed?: (may: May) => boolean;
}

const isRoot = (may: May): boolean => may("administer");
const seesLoad = (may: May): boolean => may("monitor");
const readsKeys = (may: May): boolean => may("browse");

const VIEWS: readonly View[] = [
  { path: "", name: "Overview", show: () => <Overview /> },
  { path: "keys", name: "Keys", show: () => <Keys /> },
  { path: "load", name: "Load", show: () => <Load />, isAllowed: seesLoad },
  { path: "leases", name: "Leases", show: () => <Leases />, isAllowed: readsKeys },
  { path: "access", name: "Access", show: () => <Access />, isAllowed: isRoot },
  { path: "archive", name: "Archive", show: () => <Archive />, isAllowed: readsKeys },
];

export function App() {
  const { view: path, fields } = useAddress();
  const { login, state: session } = useSession();
  const isLoginNeeded = session === "needed";
  const { status, state } = useConnection();
  const may = useMay();
  const view = VIEWS.find((each) => each.path === path);
  // The browser keeps the titles of earlier pages after a logout.
  const name = login === null && !isLoginNeeded ? (fields.key ?? fields.prefix) : undefined;
  const title = name ? displayedName(name) : (view?.name ?? "Not found");
  useEffect(() => {
    if (session === "closed") return;
    document.title = [title, status?.name, "cairn"].filter(Boolean).join(" · ");
  }, [title, status?.name]);
  if (session === "closed") return null;
  // The overview has the outage as its headline.
  const hasBanner = path !== "" || isLoginNeeded || state === "unreachable";
  return (
    <>
      <header class="top">
        <a class="home" href={addressOf("")}>
          <Logo /> cairn
        </a>
        <nav aria-label="Views">
          {VIEWS.map(
            ({ path: own, name, isAllowed }, index) =>
              !isLoginNeeded &&
              isAllowed?.(may) !== false && (
                <a
                  key={own}
                  href={addressOf(own, own === "keys" ? ownStart(status) : {})}
                  data-hotkey={index + 1}
                  aria-current={own === path ? "page" : undefined}
                >
                  {name}
                </a>
              ),
          )}
        </nav>
        <User />
        <Help />
      </header>
      <ContextBar />
      {hasBanner && <OutageBanner />}
      {session === "ended" && <Login />}
      {session === "renewing" && (
        <Dialog title="Log in" onClose={() => setRenewing(false)}>
          <Login />
        </Dialog>
      )}
      <main id="main">{isLoginNeeded ? <Login /> : <Content key={path} view={view} />}</main>
      {!isLoginNeeded && <JobDialog />}
    </>
  );
}

function requirementOf({ isAllowed }: View, status: MemberStatus | undefined): string {
  if (status?.isLoadHidden) return "authentication, or a browser on the member's machine";
  if (status?.user === null) return "a login";
  return isAllowed === readsKeys ? "permission to read keys" : "the root role";
}

function Content({ view }: { readonly view: View | undefined }) {
  const { status, state } = useConnection();
  const may = useMay();
  if (view === undefined) {
    return (
      <p class="page empty">
        This page does not exist. <a href={addressOf("")}>Go to the overview</a>
      </p>
    );
  }
  // The status decides which requests a view may send, and how it reads keys.
  if (state === "connecting") {
    return (
      <div class="page">
        <Waiting for="the member status" />
      </div>
    );
  }
  if (view.isAllowed?.(may) === false) {
    return (
      <p class="page empty">
        This view requires {requirementOf(view, status)}.{" "}
        <a href={addressOf("keys")}>Go to your keys</a>
      </p>
    );
  }
  const explain = (error: Error) => (
    <ProblemNote text={`This view failed to render: ${error.message}`} />
  );
  return <ErrorBoundary fallbackRender={explain}>{view.show()}</ErrorBoundary>;
}
