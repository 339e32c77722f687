/** Lists the children of a prefix with their number of keys and their size. */
import { KeyLink } from "../parts/key-link.tsx";
import { Filter, List, PagedList } from "../parts/paged-list.tsx";
import { permissionText, Reach } from "../parts/reach.tsx";
import { Share } from "../parts/share.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { addressOf, ROOT, refine, useAddress } from "../state/address.ts";
import type { KeyName } from "../state/key-name.ts";
import type { TreeEntry, TreePage } from "../state/keys.ts";
import { useMay } from "../state/permissions.ts";
import { useConnection } from "../state/status.ts";
import { isOnlyPage } from "../state/use-pages.ts";
import { countOf, countText } from "../text/format.ts";
import { SeparatorChoice } from "./separator-choice.tsx";
import { EstimateNote, sizeText } from "./tree-size.tsx";
import { useTree } from "./use-tree.ts";

export function Contents({ prefix }: { readonly prefix: KeyName }) {
  const { status } = useConnection();
  const find = useAddress().fields.names;
  const tree = useTree(prefix + (find ?? ""), "page");
  // An emptied filter stays in the address, because the field would otherwise vanish until all names have arrived.
  const filter = (names = "") => refine({ names, page: undefined });
  const isAll = isOnlyPage(tree.position);
  const permissions = prefix === "" ? status?.permissions : undefined;
  return (
    <>
      {permissions !== undefined && (
        <List
          noun="permission"
          field="permissions"
          rows={permissions}
          columns={[{ name: "You may", cell: (each) => <Reach permission={each} /> }]}
          textOf={permissionText}
          empty="Your roles do not grant access to any key."
        />
      )}
      {(!isAll || find !== undefined) && (
        <Filter label="Names that begin with" value={find} onChange={filter} />
      )}
      {permissions?.some(({ read }) => read) !== false && (
        <section class="content">
          <PagedList of={tree} noun="key">
            {(page) =>
              page.total > 0 ? (
                <Rows prefix={prefix} page={page} isAll={isAll} />
              ) : (
                <Nothing
                  prefix={prefix}
                  isStore={prefix === "" && !find && status?.user === null}
                />
              )
            }
          </PagedList>
        </section>
      )}
    </>
  );
}

/** `isStore` is true if the whole store is empty, and anybody may write to it. */
function Nothing({ prefix, isStore }: { readonly prefix: KeyName; readonly isStore: boolean }) {
  const deleted = <a href={addressOf("archive", { prefix })}>Look for deleted keys</a>;
  const scope = useMay()("read", prefix, true) ? "" : " that you may read";
  return isStore ? (
    <p class="empty">
      There are no keys yet. Write the first one:{" "}
      <code>curl -X PUT {location.origin + ROOT}/kv/greeting -d hello</code>
      <br />
      {deleted}
    </p>
  ) : (
    <p class="empty">
      There are no keys here{scope}. {deleted}
    </p>
  );
}

interface RowsProps {
  readonly prefix: KeyName;
  readonly page: TreePage;
  /** Whether the page has all children. */
  readonly isAll: boolean;
}

function Rows({ prefix, page, isAll }: RowsProps) {
  const { entries, total, bytes, revision, isEstimate } = page;
  const hasSizes = revision !== undefined;
  const columns: Column<TreeEntry>[] = [
    {
      name: "Name",
      cell: ({ name, isPrefix }) => (
        <KeyLink name={name} isPrefix={isPrefix} below={name === prefix ? "" : prefix} />
      ),
    },
    ...(entries.some(({ isPrefix }) => isPrefix) ? [KEYS_COLUMN] : []),
    ...(hasSizes ? sizeColumns(bytes) : []),
  ];
  return (
    <>
      <div class="bar">
        <p>
          {countOf(total, "key")}
          {hasSizes && isAll && `, ${sizeText(page)}`}
        </p>
        <SeparatorChoice />
      </div>
      <Table rows={entries} columns={columns} empty="" />
      {hasSizes && isEstimate && <EstimateNote />}
    </>
  );
}

const KEYS_COLUMN: Column<TreeEntry> = {
  name: "Keys",
  isNumber: true,
  cell: ({ isPrefix, count }) => isPrefix && countText(count!),
};

function sizeColumns(sum: number): Column<TreeEntry>[] {
  return [
    { name: "Size", isNumber: true, cell: sizeText },
    {
      name: "Share",
      isWide: true,
      isMinor: true,
      cell: ({ bytes = 0 }) => <Share part={bytes} of={sum} />,
    },
  ];
}
