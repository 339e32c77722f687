/** Links a time to the changes since then. */
import { useRef, useState } from "hono/jsx/dom";
import { useAction } from "../parts/action.ts";
import { Compacted } from "../parts/compacted.tsx";
import { prefixAddress } from "../parts/key-link.tsx";
import { LastDeletion } from "../parts/last-deletion.tsx";
import { ProblemNote } from "../parts/states.tsx";
import { goTo, useAddress } from "../state/address.ts";
import { inputOfName, type KeyName, nameOfInput } from "../state/key-name.ts";
import { revisionAt } from "../state/past.ts";
import { isReadOnly, ownPrefixes, useMay } from "../state/permissions.ts";
import { Problem } from "../state/requests.ts";
import { useConnection } from "../state/status.ts";
import { commandTime, exactTime } from "../text/format.ts";

const SPANS = [
  [600, "10 minutes ago"],
  [3600, "an hour ago"],
  [86_400, "a day ago"],
  [604_800, "a week ago"],
] as const;

/** Error for a time before the first write that the cluster has dated, as after a restore. */
const UNDATED = /timestamps are only available since ([^;]+)/;

/** A time that the cluster's history does not have. */
interface Missing {
  readonly prefix: KeyName;
  readonly at: string;
  /** Earliest time that has a timestamp, if that was the reason. */
  readonly datedFrom: string | undefined;
}

export function Moments() {
  const form = useRef<HTMLFormElement>(null);
  const { status } = useConnection();
  const { prefix: initial = ownPrefixes(status)[0] ?? "" } = useAddress().fields;
  const [text, setText] = useState(inputOfName(initial));
  const [missing, setMissing] = useState<Missing | null>(null);
  const prefix = nameOfInput(text);
  const mayRead = useMay()("read", prefix, true);
  const { isBusy, problem, run } = useAction(async (offered?: string) => {
    setMissing(null);
    const given = new FormData(form.current!);
    const [time, seconds] = [offered ?? String(given.get("time")), Number(given.get("span"))];
    const chosen = String(given.get("revision"));
    if (chosen !== "") return goTo(prefixAddress(prefix, { revision: chosen }));
    const date = new Date(time || Date.now() - seconds * 1000);
    try {
      // The member resolves a duration, because the browser's clock may be wrong.
      const revision = await revisionAt(prefix, time ? commandTime(date) : `${seconds}s`);
      goTo(prefixAddress(prefix, { revision: String(revision) }));
    } catch (error) {
      const datedFrom = UNDATED.exec((error as Error).message)?.[1];
      if (!(error instanceof Problem && (error.isCompacted || datedFrom))) throw error;
      setMissing({ prefix, at: commandTime(date), datedFrom });
    }
  });
  const submit = (event: Event) => {
    event.preventDefault();
    void run();
  };
  return (
    <section>
      <h2>{isReadOnly() ? "Earlier keys" : "Restore keys"}</h2>
      <p>
        See what has changed under a prefix since an earlier time
        {isReadOnly() ? "." : ", and restore the previous values."}
      </p>
      <LastDeletion below="" />
      <form ref={form} class="moments" onSubmit={submit}>
        <label>
          Prefix
          <input
            name="prefix"
            value={text}
            onInput={(event: Event) => setText((event.target as HTMLInputElement).value)}
            placeholder="all keys"
            spellCheck="false"
            autocomplete="off"
          />
        </label>
        <label>
          When
          <select name="span">
            {SPANS.map(([span, label]) => (
              <option key={span} value={span}>
                {label}
              </option>
            ))}
          </select>
        </label>
        <label>
          or at this local time
          <input name="time" type="datetime-local" step="1" />
        </label>
        <label>
          or at this revision
          <input name="revision" type="number" min="1" />
        </label>
        <button type="submit" class="main" disabled={isBusy || !mayRead}>
          Show changes
        </button>
      </form>
      {!mayRead && <p class="note">Enter a prefix whose keys you may all read.</p>}
      {missing?.datedFrom !== undefined && (
        <p>
          The earliest time that the cluster can look up is {exactTime(new Date(missing.datedFrom))}
          .{" "}
          <button type="button" class="quiet" onClick={() => run(missing.datedFrom)}>
            Show changes since then
          </button>
        </p>
      )}
      {missing !== null && <Compacted prefix={missing.prefix} at={missing.at} />}
      {problem !== "" && <ProblemNote text={problem} />}
    </section>
  );
}
