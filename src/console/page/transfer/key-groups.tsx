import { NameText } from "../parts/key-link.tsx";
import { countOf, countText } from "../text/format.ts";
import type { KeyGroup } from "./job.ts";

/** Maximum number of keys that are named in each group. */
export const EXAMPLES_MAX = 8;

/** Lists the groups that have keys. */
export function KeyGroups({ groups }: { readonly groups: readonly KeyGroup[] }) {
  return <>{groups.map((group) => group.count > 0 && <Group key={group.label} group={group} />)}</>;
}

function Group({ group: { label, count, examples } }: { readonly group: KeyGroup }) {
  const shown = examples.slice(0, EXAMPLES_MAX);
  return (
    <section class="key-group">
      <h3>
        {countOf(count, "key")} {label}
      </h3>
      <ul>
        {shown.map(({ from, to }) => (
          <li key={to}>
            {from !== undefined && (
              <span class="note">
                <NameText name={from} /> →{" "}
              </span>
            )}
            <NameText name={to} />
          </li>
        ))}
        {count > shown.length && <li class="note">and {countText(count - shown.length)} more</li>}
      </ul>
    </section>
  );
}
