/** Shows the revisions of a key, the newest first. */
import { useState } from "hono/jsx/dom";
import type { History } from "../../../api/answers/index.ts";
import { keyAddress } from "../parts/key-link.tsx";
import { Moment } from "../parts/moment.tsx";
import { Shown } from "../parts/states.tsx";
import type { KeyName } from "../state/key-name.ts";
import type { Revision } from "../state/keys.ts";
import { getJson } from "../state/requests.ts";
import { useData } from "../state/use-data.ts";
import { countText } from "../text/format.ts";
import { KeySize } from "./key-size.tsx";

const PAGE_ENTRIES = 20;

interface TimeLineProps {
  readonly name: KeyName;
  /** Revision whose value is shown. */
  readonly shown: number | null;
  /** Revision that it is compared with. */
  readonly since: number | null;
}

export function TimeLine({ name, shown, since }: TimeLineProps) {
  const path = `/kv/${name}?history&decode&limit=${PAGE_ENTRIES}`;
  // A new revision of the key loads the history again.
  const history = useData(`${path} ${shown}`, (signal) => getJson<History>(path, signal));
  return (
    <section>
      <h2>History</h2>
      <Shown of={history} name="the history">
        {(page) => <Revisions name={name} shown={shown} since={since} first={page} />}
      </Shown>
    </section>
  );
}

function Revisions({ name, shown, since, first }: TimeLineProps & { readonly first: History }) {
  const [more, setMore] = useState<readonly History[]>([]);
  const pages = [first, ...more];
  const { next } = pages.at(-1)!;
  const entries = pages.flatMap((page) => page.entries);
  if (entries.length === 0) return <p class="empty">No earlier revisions are available.</p>;
  const showMore = async () => setMore([...more, await getJson<History>(next!)]);
  return (
    <>
      <ol class="time-line">
        {entries.map((entry, index) => (
          <li
            key={entry.revision}
            class={entry.revision === since ? "since" : ""}
            aria-current={entry.revision === shown ? "true" : undefined}
          >
            <Entry
              name={name}
              entry={entry}
              before={entries[index + 1]}
              compared={since === null || since === entry.revision ? null : shown}
            />
          </li>
        ))}
      </ol>
      {next !== undefined && (
        <button type="button" class="quiet" onClick={showMore}>
          Older revisions
        </button>
      )}
      {next === undefined && first.compacted > 0 && (
        <p class="note">Revisions before {countText(first.compacted)} were compacted.</p>
      )}
    </>
  );
}

interface EntryProps {
  readonly name: KeyName;
  readonly entry: Revision;
  readonly before: Revision | undefined;
  /** Revision that the user compares with others. */
  readonly compared: number | null;
}

function Entry({ name, entry, before, compared }: EntryProps) {
  const { revision, time, type, version, bytes, writer } = entry;
  const what = type === "delete" ? "deleted" : version === 1 ? "created" : "changed";
  const isChange = type === "put" && before?.type === "put";
  const difference = (shown: number, since: number) =>
    keyAddress(name, { revision: String(shown), since: String(since) });
  return (
    <>
      <span class={what}>{what}</span>
      {type === "put" ? (
        <a href={keyAddress(name, { revision: String(revision) })}>
          revision {countText(revision)}
        </a>
      ) : (
        <span>revision {countText(revision)}</span>
      )}
      <span class="when">{time !== undefined && <Moment time={time} />}</span>
      <span class="writer">{writer}</span>
      <span class="number">
        {bytes !== undefined && <KeySize name={name} valueBytes={bytes} />}
      </span>
      {type === "put" && compared !== null && revision < compared ? (
        <a href={difference(compared, revision)}>Compare from here</a>
      ) : (
        isChange && <a href={difference(revision, before.revision)}>Show changes</a>
      )}
    </>
  );
}
