import { keyAddress, NameText } from "../parts/key-link.tsx";
import { Shown } from "../parts/states.tsx";
import { Tabs } from "../parts/tabs.tsx";
import { addressOf, type Fields, goTo } from "../state/address.ts";
import { type KeyName, textOfName } from "../state/key-name.ts";
import { send } from "../state/requests.ts";
import { searchPath } from "../state/search.ts";
import { useData } from "../state/use-data.ts";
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
  const path = searchPath(search, MATCHES_MAX);
  const names = useData(path, async (signal) => {
    const text = await (await send(path, { signal })).text();
    return text.split("\n").filter((name) => name !== "");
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
      <Shown of={shown} name="matches">
        {(found) =>
          found.length === 0 ? (
            <p class="empty">
              No key has “{textOfName(find)}” in its {part}.
            </p>
          ) : (
            <>
              {found.map((name) => (
                <a
                  key={name}
                  class="item"
                  href={keyAddress(name, search)}
                  aria-current={name === selected ? "true" : undefined}
                >
                  <NameText name={name} />
                </a>
              ))}
              {found.length === MATCHES_MAX && (
                <p class="empty">These are the first {MATCHES_MAX} matches.</p>
              )}
            </>
          )
        }
      </Shown>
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
