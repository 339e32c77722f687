/** Shows leases with their keys, and the locks that clients hold. */
import { useState } from "hono/jsx/dom";
import type { LeaseOverview } from "../../../api/answers/index.ts";
import { KeyLink } from "../parts/key-link.tsx";
import { Shown } from "../parts/states.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { useAddress } from "../state/address.ts";
import { nameOfJson } from "../state/key-name.ts";
import { getJson } from "../state/requests.ts";
import { useData } from "../state/use-data.ts";
import { countOf, countText, spanText } from "../text/format.ts";
import { Holder } from "./holder.tsx";
import { LeaseId } from "./lease-id.tsx";

type Lease = LeaseOverview["leases"][number];
type Lock = NonNullable<LeaseOverview["locks"]>[number];

const EVERY_MS = 5000;
const SHOWN = 50;
const KEYS_SHOWN = 3;

export function Leases() {
  const { lease: wanted } = useAddress().fields;
  const [limit, setLimit] = useState(SHOWN);
  const path = wanted === undefined ? `/leases?limit=${limit}` : `/leases?id=${wanted}`;
  const found = useData(path, (signal) => getJson<LeaseOverview>(path, signal), EVERY_MS);
  return (
    <div class="page">
      <h1>{wanted === undefined ? "Leases and locks" : `Lease ${wanted}`}</h1>
      <Shown of={found} name="the leases">
        {({ count, leases, locks }) => (
          <>
            {locks !== undefined && (
              <Table
                title="Locks"
                rows={locks}
                rowsMax={limit}
                columns={LOCK_COLUMNS}
                empty="No client holds a lock."
              />
            )}
            <Table
              title={wanted === undefined && count > 0 ? countOf(count, "lease") : "Leases"}
              rows={leases.toSorted((a, b) => a.ttl - b.ttl)}
              rowsMax={limit}
              columns={LEASE_COLUMNS}
              empty={
                wanted === undefined
                  ? "There are no leases."
                  : "This lease has expired or was revoked, and its keys were deleted."
              }
            />
            {Math.max(count, locks?.length ?? 0) > limit && (
              <button type="button" class="quiet" onClick={() => setLimit(limit * 2)}>
                Show more ({countText(count)} in total)
              </button>
            )}
          </>
        )}
      </Shown>
    </div>
  );
}

const LOCK_COLUMNS: readonly Column<Lock>[] = [
  { name: "Lock", cell: ({ name }) => <KeyLink name={`${nameOfJson(name)}/`} isPrefix /> },
  { name: "Holder", isWide: true, cell: ({ name }) => <Holder lock={nameOfJson(name)} /> },
  { name: "Waiters", isNumber: true, cell: ({ waiting }) => countText(waiting) },
];

const LEASE_COLUMNS: readonly Column<Lease>[] = [
  { name: "Lease", cell: ({ id }) => <LeaseId id={id} /> },
  {
    name: "Expires in",
    isNumber: true,
    cell: ({ ttl, granted }) => `${spanText(ttl)} of ${spanText(granted)}`,
  },
  { name: "Keys", isWide: true, cell: (lease) => <KeysOfLease {...lease} /> },
];

function KeysOfLease({ keyCount, keys }: Lease) {
  if (keyCount === 0) return <span class="note">none</span>;
  return (
    <ul class="plain">
      {keys.slice(0, KEYS_SHOWN).map((key, index) => (
        <li key={index}>
          <KeyLink name={nameOfJson(key)} />
        </li>
      ))}
      {keyCount > KEYS_SHOWN && <li class="note">and {countText(keyCount - KEYS_SHOWN)} more</li>}
    </ul>
  );
}
