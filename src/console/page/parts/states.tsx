/** Shown in place of data that is awaited, missing or wrong. */
import type { Child } from "hono/jsx/dom";
import { isReadOnly } from "../state/permissions.ts";
import { serializableReads } from "../state/requests.ts";
import { useConnection, useOutage } from "../state/status.ts";
import type { Loaded } from "../state/use-data.ts";
import { exactTime } from "../text/format.ts";

/** Appears only after a moment, so that quick answers do not flicker. A tree may have no elements with another role. */
export function Waiting({
  for: what,
  isInTree,
}: {
  readonly for: string;
  readonly isInTree?: boolean;
}) {
  return (
    <p class="waiting" role={isInTree ? undefined : "status"}>
      Loading {what} …
    </p>
  );
}

export function ProblemNote({ text }: { readonly text: string }) {
  return (
    <p class="problem" role="alert">
      {text}
    </p>
  );
}

/** Says why a view is not current. Missing permissions are not errors. */
export function FreshnessNote({ of }: { readonly of: Loaded<unknown> }) {
  const { freshness, loadedMs, problem } = of;
  if (freshness.state === "current") return null;
  const { state, reason } = freshness;
  if (problem?.isDenied) return <p class="empty">{reason}</p>;
  if (state === "ended") return <ProblemNote text={reason} />;
  return (
    <p class="caution" role="status">
      <strong>{state === "behind" ? "Possibly out of date." : "Updates are interrupted."}</strong>{" "}
      {loadedMs !== undefined && `This was read on ${exactTime(new Date(loadedMs))}. `}
      {reason}
    </p>
  );
}

/** Repeats an outage inside a dialog, which covers the banner. */
export function OutageNote({ isDeletion }: { readonly isDeletion?: boolean | undefined }) {
  const outage = useOutage();
  if (outage === null || (isDeletion && outage.allowsDeletions)) return null;
  return <p class="caution">{outage.consequence}</p>;
}

/** Marks keys that were not read through the leader, or that can no longer be refreshed. */
export function StaleNote() {
  const { status, state } = useConnection();
  const isSerializable = serializableReads.use();
  if (!isSerializable) return null;
  return (
    <p class="caution stale-note">
      <strong>Possibly out of date.</strong>{" "}
      {state === "unreachable"
        ? "These keys cannot be refreshed until the connection is restored."
        : `These keys come from the local copy of ${status?.name ?? "the member"} (a serializable read).`}
    </p>
  );
}

/** Shows data when they have arrived. A problem with newer data is shown above the old ones. */
export function Shown<Data>({
  of: loaded,
  name,
  children,
}: {
  readonly of: Loaded<Data>;
  /** Words for the data, such as "the leases". */
  readonly name: string;
  readonly children: (data: Data) => Child;
}) {
  const { data, isWaiting } = loaded;
  return (
    <>
      <FreshnessNote of={loaded} />
      {data !== undefined && children(data)}
      {isWaiting && <Waiting for={name} />}
    </>
  );
}

/** Stands in place of a form that a link leads to, if the user may not write. */
export function ReadOnlyNote() {
  if (!isReadOnly()) return <p class="note">Your roles do not grant permission to edit this.</p>;
  return (
    <p class="note">
      This console is read-only. To edit keys, start the member with <code>--console=write</code>.
    </p>
  );
}
