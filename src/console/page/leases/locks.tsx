/** Shows locks with their holders and waiters. */
import type { LeaseOverview } from "../../../api/answers/index.ts";
import { KeyLink } from "../parts/key-link.tsx";
import { PagedList } from "../parts/paged-list.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { type KeyName, nameOfJson, queryField } from "../state/key-name.ts";
import { useMay } from "../state/permissions.ts";
import { getJson } from "../state/requests.ts";
import { usePages } from "../state/use-pages.ts";
import { countOf, countText, spanText } from "../text/format.ts";
import { LeaseId } from "./lease-id.tsx";

type Lock = NonNullable<LeaseOverview["locks"]>[number];
type Place = NonNullable<Lock["queue"]>[number];

const EVERY_MS = 5000;
const PAGE_LOCKS = 20;

export function Locks({ find }: { readonly find: KeyName }) {
  const path = `/leases?locks&limit=${PAGE_LOCKS}${queryField("find", find)}`;
  const read = async (after: string | undefined, signal: AbortSignal) => {
    const page = await getJson<LeaseOverview>(path + queryField("after", after), signal);
    const { locks = [], lockCount: total, hasMoreLocks } = page;
    const next = hasMoreLocks ? nameOfJson(locks.at(-1)!.name) : undefined;
    return { locks, size: locks.length, total, next };
  };
  const scope = useMay()("administer") ? "" : " that you may see";
  const empty = find === "" ? `No client holds a lock${scope}.` : `No lock${scope} matches.`;
  return (
    <section>
      <h2>Locks</h2>
      <PagedList of={usePages(path, read, { everyMs: EVERY_MS, field: "locks" })} noun="lock">
        {({ locks }) => <Table rows={locks} columns={COLUMNS} empty={empty} />}
      </PagedList>
    </section>
  );
}

const COLUMNS: readonly Column<Lock>[] = [
  { name: "Lock", cell: ({ name }) => <KeyLink name={`${nameOfJson(name)}/`} isPrefix /> },
  { name: "Holder", isWide: true, cell: (lock) => <Holder lock={lock} /> },
  { name: "Waiters", cell: (lock) => <Waiters lock={lock} /> },
];

function Holder({ lock }: { readonly lock: Lock }) {
  if (lock.queue === undefined) return <span class="note">unknown</span>;
  return (
    <>
      <Client lock={lock} place={lock.queue[0]!} />
      {lock.ttl !== undefined && ` expires in ${spanText(lock.ttl)}`}
    </>
  );
}

function Waiters({ lock }: { readonly lock: Lock }) {
  const { waiting, queue = [] } = lock;
  if (waiting === 0) return <span class="note">none</span>;
  const listed = queue.slice(1);
  return (
    <details open={waiting <= 3}>
      <summary>{countOf(waiting, "waiter")}</summary>
      <ol class="queue">
        {listed.map((place, index) => (
          <li key={index}>
            <Client lock={lock} place={place} />
          </li>
        ))}
      </ol>
      {listed.length < waiting && (
        <p class="note">
          {countText(listed.length)} of {countText(waiting)}. A search for this lock lists more.
        </p>
      )}
    </details>
  );
}

/** Any key below a lock's name is in its queue, so a key that does not belong to the lock is named. */
function Client({ lock, place: { key, lease } }: { readonly lock: Lock; readonly place: Place }) {
  const name = nameOfJson(key);
  if (name !== `${nameOfJson(lock.name)}/${lease}`)
    return (
      <>
        the key <KeyLink name={name} />
      </>
    );
  return (
    <>
      lease <LeaseId id={lease!} />
    </>
  );
}
