import type { DecodedValue, LeaseOverview } from "../../../api/answers/index.ts";
import { keyAddress } from "../parts/key-link.tsx";
import { addressOf } from "../state/address.ts";
import type { KeyName } from "../state/key-name.ts";
import { useMay } from "../state/permissions.ts";
import { getJson } from "../state/requests.ts";
import { useData } from "../state/use-data.ts";
import { countText, exactTime, expiryText } from "../text/format.ts";
import { KeySize } from "./key-size.tsx";

interface FactsProps {
  readonly name: KeyName;
  readonly value: DecodedValue;
  /** True if the address names a revision. */
  readonly isPast: boolean;
}

/** Shows the numbers of a key in one line. */
export function Facts({ name, value, isPast }: FactsProps) {
  const { revision, created, version, lease, expiresAt, bytes } = value;
  return (
    <p class="line-of-facts">
      <span>revision {countText(revision)}</span>
      <span>version {countText(version)}</span>
      <span>created at revision {countText(created)}</span>
      <KeySize name={name} valueBytes={bytes} />
      {expiresAt !== undefined && (
        <span>
          {isPast ? `had the deadline ${exactTime(new Date(expiresAt))}` : expiryText(value)}
        </span>
      )}
      {lease !== undefined && <Lease id={lease} isOwn={expiresAt !== undefined} />}
      {isPast && <a href={keyAddress(name)}>Show latest</a>}
    </p>
  );
}

/**
 * Opening a lease requires permission to read all of its keys, so only a lease that the member lists is a link. That
 * search visits every lease. It is skipped for keys with a deadline, of which there may be millions with a lease each.
 */
function Lease({ id, isOwn }: { readonly id: string; readonly isOwn: boolean }) {
  const isReadable = useMay()("read") || isOwn;
  const isListed = async (signal: AbortSignal) => {
    const { leases } = await getJson<LeaseOverview>(`/leases?find=${id}`, signal);
    return leases.some((lease) => lease.id === id);
  };
  const { data } = useData(`${id} ${isReadable}`, async (signal) => isReadable || isListed(signal));
  return (
    <span>
      attached to lease {data ? <a href={addressOf("leases", { lease: id })}>{id}</a> : id}
    </span>
  );
}
