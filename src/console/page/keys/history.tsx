/** Shows the revisions of a key, the newest first. */
import type { History } from "../../../api/answers/index.ts";
import { ArchivedKey } from "../parts/compacted.tsx";
import { keyAddress } from "../parts/key-link.tsx";
import { Moment } from "../parts/moment.tsx";
import { PagedList } from "../parts/paged-list.tsx";
import type { KeyName } from "../state/key-name.ts";
import type { Revision } from "../state/keys.ts";
import { getJson } from "../state/requests.ts";
import { cursorIn, usePages } from "../state/use-pages.ts";
import { useWrites } from "../state/writes.ts";
import { countText } from "../text/format.ts";
import { KeySize } from "./key-size.tsx";

const PAGE_ENTRIES = 20;
const EVERY_MS = 10_000;

interface TimeLineProps {
  readonly name: KeyName;
  /** Revision whose value is shown. */
  readonly shown: number | null;
  /** Revision that it is compared with. */
  readonly since: number | null;
}

export function TimeLine({ name, shown, since }: TimeLineProps) {
  const path = `/kv/${name}?history&decode&limit=${PAGE_ENTRIES}`;
  const read = async (revision: string | undefined, signal: AbortSignal) => {
    const page = await getJson<History>(revision ? `${path}&revision=${revision}` : path, signal);
    return { ...page, size: page.entries.length, next: cursorIn(page.next, "revision") };
  };
  const version = `${shown} ${useWrites()}`;
  const pages = usePages(path, read, { everyMs: EVERY_MS, version, field: "history" });
  return (
    <section>
      <h2>History</h2>
      <PagedList of={pages} noun="revision">
        {(page) => <Revisions name={name} shown={shown} since={since} page={page} />}
      </PagedList>
    </section>
  );
}

function Revisions({ name, shown, since, page }: TimeLineProps & { readonly page: History }) {
  const { entries, next, compacted } = page;
  if (entries.length === 0) {
    if (compacted <= 0)
      return <p class="empty">The cluster has no earlier revisions of this key.</p>;
    return (
      <>
        <p class="empty">
          Revisions before {countText(compacted)} were compacted, so any earlier values of this key
          are gone from the cluster.
        </p>
        <ArchivedKey name={name} />
      </>
    );
  }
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
              before={previousValueAt(page, index)}
              compared={since === null || since === entry.revision ? null : shown}
            />
          </li>
        ))}
      </ol>
      {next === undefined && compacted > 0 && (
        <>
          <p class="note">Revisions before {countText(compacted)} were compacted.</p>
          {entries.at(-1)!.version !== 1 && <ArchivedKey name={name} />}
        </>
      )}
    </>
  );
}

/** Returns a revision at which the key had the last value before an entry, even if it was deleted in between. */
function previousValueAt({ entries, next }: History, index: number): number | undefined {
  const listed = entries.slice(index + 1).find(({ type }) => type === "put");
  if (listed !== undefined || next === undefined) return listed?.revision;
  // The value is on the next page. The key existed just before the last entry, unless that entry created it.
  const { type, version, revision } = entries.at(-1)!;
  return type === "put" && version === 1 ? undefined : revision - 1;
}

interface EntryProps {
  readonly name: KeyName;
  readonly entry: Revision;
  /** Revision at which the previous value can be read. */
  readonly before: number | undefined;
  /** Revision that the user compares with others. */
  readonly compared: number | null;
}

function Entry({ name, entry, before, compared }: EntryProps) {
  const { revision, time, type, version, bytes, writer } = entry;
  const what = type === "delete" ? "deleted" : version === 1 ? "created" : "changed";
  const isChange = type === "put" && before !== undefined;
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
        isChange && <a href={difference(revision, before)}>Show changes</a>
      )}
    </>
  );
}
