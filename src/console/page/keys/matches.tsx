import { keyAddress, NameText } from "../parts/key-link.tsx";
import { PagedList } from "../parts/paged-list.tsx";
import { Tabs } from "../parts/tabs.tsx";
import { addressOf, type Fields } from "../state/address.ts";
import { type KeyName, nameOfJson, queryField, textOfName } from "../state/key-name.ts";
import type { Names } from "../state/keys.ts";
import { useMay } from "../state/permissions.ts";
import { getJson } from "../state/requests.ts";
import { goToSearch, searchPath } from "../state/search.ts";
import { cursorIn, usePages } from "../state/use-pages.ts";
import { useWrites } from "../state/writes.ts";
import { exactTime } from "../text/format.ts";
import { walkItems } from "./walk-items.ts";

const MATCHES_MAX = 100;
const EVERY_MS = 5000;

interface MatchesProps {
  readonly search: Fields;
  /** Key that is shown beside the list. */
  readonly selected: KeyName | undefined;
}

/** Lists the keys whose names or values contain a text. */
export function Matches({ search, selected }: MatchesProps) {
  const find = search.find!;
  const part = search.in === "values" ? "value" : "name";
  const path = searchPath(search, MATCHES_MAX);
  const read = async (after: string | undefined, signal: AbortSignal) => {
    const { entries, next } = await getJson<Names>(path + queryField("after", after), signal);
    const found = entries.map(({ key }) => nameOfJson(key));
    return { found, size: found.length, next: cursorIn(next, "after") };
  };
  // A search in values reads every value, so it shows its age instead of being repeated.
  const everyMs = part === "value" ? 0 : EVERY_MS;
  const names = usePages(path, read, { everyMs, version: useWrites(), field: "matches" });
  const readsAll = useMay()("read");
  return (
    <section
      class="matches"
      aria-label="Matches"
      data-find={names.isWaiting ? "" : find}
      onKeyDown={walkItems}
    >
      <SearchOptions search={search} />
      {!readsAll && <p class="note">Only the keys that you may read are searched.</p>}
      {everyMs === 0 && names.loadedMs !== undefined && (
        <p class="note">Searched on {exactTime(new Date(names.loadedMs))}.</p>
      )}
      <PagedList of={names} noun="match">
        {({ found }) =>
          found.length === 0 ? (
            <p class="empty">
              No key{readsAll ? "" : " that you may read"} has “{textOfName(find)}” in its {part}.
            </p>
          ) : (
            found.map((name) => (
              <a
                key={name}
                class="item"
                href={keyAddress(name)}
                aria-current={name === selected ? "true" : undefined}
              >
                <NameText name={name} />
              </a>
            ))
          )
        }
      </PagedList>
    </section>
  );
}

function SearchOptions({ search }: Pick<MatchesProps, "search">) {
  // The entry of the history is replaced, because its text may turn out to be a value.
  const change = (fields: Fields) => goToSearch({ ...search, ...fields }, true);
  const ignoresCase = search["ignore-case"] !== undefined;
  const toggleCase = () => change({ "ignore-case": ignoresCase ? undefined : "" });
  const tab = (name: string, scope: string | undefined) => ({
    name,
    address: addressOf("keys", { ...search, in: scope, find: undefined }),
    isShown: search.in === scope,
    onChoose: () => change({ in: scope }),
  });
  return (
    <div class="bar">
      <Tabs label="Search in" tabs={[tab("Names", undefined), tab("Values", "values")]} />
      <label class="check">
        <input type="checkbox" checked={ignoresCase} onChange={toggleCase} />
        Ignore case
      </label>
    </div>
  );
}
