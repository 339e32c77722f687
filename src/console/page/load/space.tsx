import type { SpaceUse } from "../../../api/index.ts";
import { byteSizeText } from "../../../base/byte-size.ts";
import { KeyLink } from "../parts/key-link.tsx";
import { List } from "../parts/paged-list.tsx";
import { Share } from "../parts/share.tsx";
import type { Column } from "../parts/table.tsx";
import { nameOfText } from "../state/key-name.ts";
import { countText, spanText } from "../text/format.ts";

interface SpaceProps {
  readonly space: readonly SpaceUse[];
  /** Duration of the measured growth. Without it, growth is not shown. */
  readonly growthSeconds?: number | undefined;
  readonly unattributedBytes: number;
  readonly pageRows?: number;
}

/** Shortest duration after which growth is shown. */
const GROWTH_SECONDS_MIN = 60;

/** Shows the largest prefixes. */
export function Space({ space, growthSeconds = 0, unattributedBytes, pageRows }: SpaceProps) {
  const sum = space.reduce((total, { bytes }) => total + bytes, unattributedBytes);
  const columns: Column<SpaceUse>[] = [
    { name: "Prefix", cell: ({ name }) => <Group name={name} /> },
    { name: "Estimated keys", isNumber: true, cell: ({ keys }) => countText(keys) },
    {
      name: "Estimated size with history",
      isNumber: true,
      cell: ({ bytes }) => byteSizeText(bytes),
    },
    ...(growthSeconds < GROWTH_SECONDS_MIN ? [] : [growthColumn(growthSeconds)]),
    {
      name: "Share",
      isWide: true,
      isMinor: true,
      cell: ({ bytes }) => <Share part={bytes} of={sum} />,
    },
  ];
  return (
    <>
      <List
        noun="prefix"
        field="storage"
        textOf={({ name }) => name}
        title="Storage by prefix"
        rows={space}
        columns={columns}
        empty="The store is empty."
        pageRows={pageRows}
      />
      {space.length > 0 && unattributedBytes > 0 && (
        <p class="note">
          About {byteSizeText(unattributedBytes)} more is not attributed to a prefix.
        </p>
      )}
    </>
  );
}

function growthColumn(seconds: number): Column<SpaceUse> {
  return {
    name: `Growth in the last ${spanText(seconds)}`,
    isNumber: true,
    isMinor: true,
    cell: ({ grownBytes }) => {
      if (grownBytes === 0) return "0";
      return `${grownBytes > 0 ? "+" : "\u2212"}${byteSizeText(Math.abs(grownBytes))}`;
    },
  };
}

/** Shows the common prefix of some keys, or a note for keys without one. */
export function Group({ name }: { readonly name: string }) {
  if (name === "") return <span class="note">keys without a prefix</span>;
  // Calls without keys are listed by their method, in parentheses.
  if (name.endsWith(")")) return <span class="key">{name}</span>;
  return <KeyLink name={nameOfText(name)} isPrefix />;
}
