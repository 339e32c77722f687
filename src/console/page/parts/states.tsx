/** Shown in place of data that is awaited, missing or wrong. */
import type { Child } from "hono/jsx/dom";
import type { Loaded } from "../state/use-data.ts";

/** Appears only after a moment, so that quick answers do not flicker. */
export function Waiting({ for: what }: { readonly for: string }) {
  return (
    <p class="waiting" role="status">
      Waiting for {what} …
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

/** Shows data when they have arrived. A problem with newer data is shown above the old ones. */
export function Shown<Data>({
  of: { data, problem },
  name,
  children,
}: {
  readonly of: Loaded<Data>;
  /** Words for the data, such as "the leases". */
  readonly name: string;
  readonly children: (data: Data) => Child;
}) {
  return (
    <>
      {problem !== undefined && <ProblemNote text={problem.message} />}
      {data !== undefined && children(data)}
      {data === undefined && problem === undefined && <Waiting for={name} />}
    </>
  );
}

/** Stands in place of a form that a link leads to, if the console may not write. */
export function ReadOnlyNote() {
  return (
    <p class="note">
      This console is read-only. To edit keys, start the member with <code>--console=write</code>.
    </p>
  );
}
