/** Shows the lease that holds a lock, and its remaining time. */
import type { LeaseOverview } from "../../../api/answers/index.ts";
import type { KeyName } from "../state/key-name.ts";
import { getJson } from "../state/requests.ts";
import { useData } from "../state/use-data.ts";
import { spanText } from "../text/format.ts";
import { LeaseId } from "./lease-id.tsx";

type Lease = LeaseOverview["leases"][number];

interface Queue {
  readonly entries: readonly { readonly created: number; readonly lease?: string }[];
  readonly next?: string;
}

const EVERY_MS = 5000;
/** Maximum length of a queue whose holder is looked up. */
const QUEUE_MAX = 1000;

export function Holder({ lock }: { readonly lock: KeyName }) {
  const { data } = useData(lock, (signal) => readHolder(lock, signal), EVERY_MS);
  if (!data) return <span class="note">{"\u2013"}</span>;
  return (
    <>
      lease <LeaseId id={data.id} /> expires in {spanText(data.ttl)}
    </>
  );
}

/** The oldest key of the queue holds the lock. */
async function readHolder(lock: KeyName, signal: AbortSignal): Promise<Lease | undefined> {
  const queue = await getJson<Queue>(`/kv/${lock}/?list=json&limit=${QUEUE_MAX}`, signal);
  const [oldest] = queue.entries.toSorted((a, b) => a.created - b.created);
  if (oldest?.lease === undefined || queue.next !== undefined) return undefined;
  const { leases } = await getJson<LeaseOverview>(`/leases?id=${oldest.lease}`, signal);
  return leases[0];
}
