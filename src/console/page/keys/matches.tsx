import { keyAddress, NameText } from "../parts/key-link.tsx";
import { PagedList } from "../parts/paged-list.tsx";
import { Tabs } from "../parts/tabs.tsx";
import { addressOf, type Fields, goTo } from "../state/address.ts";
import { type KeyName, queryField, textOfName } from "../state/key-name.ts";
import { send } from "../state/requests.ts";
import { searchPath } from "../state/search.ts";
import { usePages } from "../state/use-pages.ts";
import { walkItems } from "./walk-items.ts";

const MATCHES_MAX = 100;

interface MatchesProps {
  readonly search: Fields;
  /** Key that is shown beside the list. */
  readonly selected: KeyName | undefined;
}

/** Lists the keys whose names or values contain a text. */
export function Matches({ search, selected }: MatchesProps) {
  const find = search.find!;
  const part = search.in === "values" ? "value" : "name";
  // The additional match shows whether another page follows.
  const path = searchPath(search, MATCHES_MAX + 1);
  const names = usePages(path, async (after, signal) => {
    const text = await (await send(path + queryField("after", after), { signal })).text();
    const all = text.split("\n").filter((name) => name !== "");
    const found = all.slice(0, MATCHES_MAX);
    return { found, size: found.length, next: all.length > MATCHES_MAX ? found.at(-1) : undefined };
  });
  // A search in values may take long, so the previous matches must not pass for its result.
  const shown =
    names.isWaiting && part === "value" ? { ...names, data: undefined, problem: undefined } : names;
  return (
    <section
      class="matches"
      aria-label="Matches"
      data-find={names.isWaiting ? "" : find}
      onKeyDown={walkItems}
    >
      <SearchOptions search={search} />
      <PagedList of={shown} noun="match">
        {({ found }) =>
          found.length === 0 ? (
            <p class="empty">
              No key has “{textOfName(find)}” in its {part}.
            </p>
          ) : (
            found.map((name) => (
              <a
                key={name}
                class="item"
                href={keyAddress(name, search)}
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
  const addressWith = (fields: Fields) => addressOf("keys", { ...search, ...fields });
  const isInValues = search.in === "values";
  const ignoresCase = search["ignore-case"] !== undefined;
  const toggleCase = () => goTo(addressWith({ "ignore-case": ignoresCase ? undefined : "" }), true);
  const tabs = [
    { name: "Names", address: addressWith({ in: undefined }), isShown: !isInValues },
    { name: "Values", address: addressWith({ in: "values" }), isShown: isInValues },
  ];
  return (
    <div class="bar">
      <Tabs label="Search in" tabs={tabs} />
      <label class="check">
        <input type="checkbox" checked={ignoresCase} onChange={toggleCase} />
        Ignore case
      </label>
    </div>
  );
}
