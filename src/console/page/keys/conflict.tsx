import { useMemo, useRef } from "hono/jsx/dom";
import { useElementEffect } from "../parts/element-effect.ts";
import type { Base } from "../state/drafts.ts";
import type { Entry } from "../state/keys.ts";
import { countText } from "../text/format.ts";
import { Changes } from "./changes.tsx";

interface ConflictProps {
  readonly base: Base | null;
  /** Current state of the key; null if it was deleted. */
  readonly theirs: Entry | null;
  /** Time to live that overwriting gives the key, or "". */
  readonly ttl: string;
  readonly isBusy: boolean;
  readonly onOverwrite: () => void;
  /** Null if the editor cannot show their value. */
  readonly onUseTheirs: (() => void) | null;
}

/** Shows the change that made a save fail, and the ways to resolve the conflict. */
export function Conflict({ base, theirs, ttl, isBusy, onOverwrite, onUseTheirs }: ConflictProps) {
  const section = useRef<HTMLElement>(null);
  useElementEffect(section, (element) => element.scrollIntoView({ block: "nearest" }), [theirs]);
  // The form is rendered again for every keystroke.
  const change = useMemo(() => <TheirChange base={base} theirs={theirs} />, [base, theirs]);
  return (
    <section ref={section} class="conflict" aria-label="Conflict">
      <p role="alert">
        <strong>Not saved: {whatHappened(base, theirs)}.</strong> Your text is still in the editor,
        and you can continue to edit it.
      </p>
      {change}
      {theirs !== null && <LeaseNote base={base} theirs={theirs} ttl={ttl} />}
      <div class="actions">
        {onUseTheirs !== null && (
          <button type="button" disabled={isBusy} onClick={onUseTheirs}>
            Use their value
          </button>
        )}
        <button type="button" class="danger" disabled={isBusy} onClick={onOverwrite}>
          {theirs === null ? "Create the key again" : "Overwrite with mine"}
        </button>
      </div>
    </section>
  );
}

function whatHappened(base: Base | null, theirs: Entry | null): string {
  if (theirs === null) return "the key was deleted while you were editing";
  if (base === null) return "a key with this name already exists";
  return `the key was changed at revision ${countText(theirs.revision)} while you were editing`;
}

function TheirChange({ base, theirs }: Pick<ConflictProps, "base" | "theirs">) {
  if (theirs === null) {
    return base?.lease === undefined ? null : (
      <p class="note">The key had a lease. If you create it again, it will not expire.</p>
    );
  }
  return (
    <>
      <h2>{base === null ? "Existing value" : "Their change"}</h2>
      {typeof theirs.value === "string" ? (
        <Changes before={base?.value ?? ""} after={theirs.value} />
      ) : (
        <p class="note">The value is binary.</p>
      )}
    </>
  );
}

function LeaseNote({
  base,
  theirs,
  ttl,
}: Pick<ConflictProps, "base" | "ttl"> & { readonly theirs: Entry }) {
  if (ttl === "" && theirs.lease === base?.lease) return null;
  const lease = theirs.lease === undefined ? "no lease" : `lease ${theirs.lease}`;
  const effect = ttl === "" ? "does not change that" : `makes it expire after ${ttl}`;
  return (
    <p class="note">
      The key now has {lease}. Overwriting the value {effect}.
    </p>
  );
}

interface ObjectionProps {
  readonly reason: string;
  readonly detail: string;
  readonly isBusy: boolean;
  readonly onSave: () => void;
}

/** Explains why a save was held back, and lets the user insist. */
export function Objection({ reason, detail, isBusy, onSave }: ObjectionProps) {
  return (
    <section class="conflict" aria-label="Not saved">
      <p role="alert">
        <strong>Not saved: {reason}.</strong> {detail}
      </p>
      <div class="actions">
        <button type="button" class="danger" disabled={isBusy} onClick={onSave}>
          Save anyway
        </button>
      </div>
    </section>
  );
}
