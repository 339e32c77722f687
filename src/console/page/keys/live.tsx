/** Shows changes below a prefix as they come, the newest first. */
import { Icon } from "../parts/icon.tsx";
import { keyAddress, NameText } from "../parts/key-link.tsx";
import { Moment } from "../parts/moment.tsx";
import { List } from "../parts/paged-list.tsx";
import type { Column } from "../parts/table.tsx";
import { type KeyName, textOfName } from "../state/key-name.ts";
import { useConnection } from "../state/status.ts";
import type { Freshness } from "../state/use-data.ts";
import { countOf, countText } from "../text/format.ts";
import { FEED_ROWS_MAX, type FeedRow, useFeed } from "./use-feed.ts";

const GAP = "Changes are missing here, because the history was compacted or restored meanwhile.";
const CUT_OFF: Freshness = { state: "interrupted", reason: "It resumes when the outage is over." };

export function Live({ prefix }: { readonly prefix: KeyName }) {
  const { rows, dropped, freshness: own, retry } = useFeed(prefix);
  const { status, state } = useConnection();
  // A member without a leader keeps the stream open, but has no changes to send.
  const isCutOff = state === "unreachable" || status?.hasLeader === false || status?.isCutOff;
  const freshness = isCutOff && (own === null || own.state === "current") ? CUT_OFF : own;
  const isWell = freshness === null || freshness.state === "current";
  return (
    <>
      <p class={isWell ? "live" : "live caution"} role="status">
        <Icon name={isWell ? "live" : "warning"} /> {statusText(freshness)}{" "}
        {freshness?.state === "ended" && (
          <button type="button" class="quiet" onClick={retry}>
            Retry
          </button>
        )}
      </p>
      {dropped > 0 && (
        <p class="note">
          Only the latest {countText(FEED_ROWS_MAX)} changes are kept. This page has dropped{" "}
          {countOf(dropped, "older change")}.
        </p>
      )}
      <List
        noun="change"
        rows={rows}
        columns={columnsOf(prefix)}
        textOf={({ change, begin }) => (change ? `${textOfName(change.key)} ${begin}` : GAP)}
        empty={isWell ? "Changes appear here as they happen." : ""}
      />
    </>
  );
}

function statusText(freshness: Freshness | null): string {
  if (freshness === null) return "Connecting …";
  if (freshness.state === "current") return "Watching";
  const what = freshness.state === "ended" ? "has ended" : `is ${freshness.state}`;
  return `The watch ${what}. ${freshness.reason}`;
}

function kindOf({ change }: FeedRow): string {
  if (change === null) return "gap";
  if (change.type === "delete") return "deleted";
  return change.version === 1 ? "created" : "changed";
}

function columnsOf(prefix: KeyName): Column<FeedRow>[] {
  const link = ({ key, type, revision }: NonNullable<FeedRow["change"]>) => (
    // A deletion leads to the value that it has removed.
    <a href={keyAddress(key, { revision: String(type === "delete" ? revision - 1 : revision) })}>
      <NameText name={key.slice(prefix.length) || key} />
    </a>
  );
  return [
    {
      name: "Received",
      cell: ({ time }) => (
        <span class="when">
          <Moment time={time} />
        </span>
      ),
    },
    {
      name: "Change",
      cell: (row) => <span class={row.change ? kindOf(row) : "warn"}>{kindOf(row)}</span>,
    },
    {
      name: "Key",
      cell: ({ change }) => (change ? link(change) : <strong class="warn">{GAP}</strong>),
    },
    {
      name: "Begins with",
      isWide: true,
      isMinor: true,
      cell: ({ begin }) => <span class="key note">{begin}</span>,
    },
  ];
}
