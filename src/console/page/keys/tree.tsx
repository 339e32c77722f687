/** Shows the tree of keys. It loads the open prefixes, and the arrow keys move through it. */
import { useRef, useState } from "hono/jsx/dom";
import { byteSizeText } from "../../../base/byte-size.ts";
import { useElementEffect } from "../parts/element-effect.ts";
import { Icon } from "../parts/icon.tsx";
import { keyAddress, NameText, prefixAddress } from "../parts/key-link.tsx";
import { positionText } from "../parts/paged-list.tsx";
import { Waiting } from "../parts/states.tsx";
import { goTo } from "../state/address.ts";
import { childOf, type KeyName } from "../state/key-name.ts";
import type { TreeEntry } from "../state/keys.ts";
import { useSeparators } from "../state/separators.ts";
import { isOnlyPage } from "../state/use-pages.ts";
import { countText } from "../text/format.ts";
import { useTree } from "./use-tree.ts";
import { walkItems } from "./walk-items.ts";

interface TreeProps {
  /** Key or prefix that is shown beside the tree. */
  readonly selected: KeyName;
}

export function Tree(props: TreeProps) {
  return (
    <div class="tree" role="tree" aria-label="Keys" onKeyDown={walkItems}>
      <Branch {...props} prefix="" level={1} />
    </div>
  );
}

interface BranchProps extends TreeProps {
  readonly prefix: KeyName;
  readonly level: number;
}

function Branch(props: BranchProps) {
  const { prefix, selected, level } = props;
  const { data, problem, position } = useTree(prefix);
  const separators = useSeparators();
  // A tree may have no elements with another role.
  if (data === undefined && problem !== undefined) {
    return (
      <div class="empty" role="treeitem" aria-level={level} tabIndex={-1}>
        {problem.message}
      </div>
    );
  }
  if (data === undefined) return <Waiting for="keys" isInTree />;
  const { entries } = data;
  const { previousLabel, showPrevious, showNext } = position;
  const step = (label: string, show: (() => void) | null) =>
    show !== null && (
      <button
        type="button"
        role="treeitem"
        aria-level={level}
        class="quiet more"
        tabIndex={-1}
        onClick={show}
      >
        {label} <small>({positionText(position, "key")})</small>
      </button>
    );
  const far = isOnlyPage(position) ? null : farEntry(prefix, entries, selected, separators);
  return (
    <>
      {step(previousLabel, showPrevious)}
      {entries.map((entry) => (
        <Item key={entry.name} {...props} entry={entry} isOnly={entries.length === 1} />
      ))}
      {far !== null && <FarItem key={far.name} {...props} entry={far} isOnly={false} />}
      {step("Next", showNext)}
    </>
  );
}

/** Returns the entry that leads to the selected key, if that is not among the loaded ones. */
function farEntry(
  prefix: KeyName,
  entries: readonly TreeEntry[],
  selected: KeyName,
  separators: string,
): TreeEntry | null {
  const isShown = ({ name, isPrefix }: TreeEntry) =>
    name === selected || (isPrefix && selected.startsWith(name));
  if (!selected.startsWith(prefix) || selected === prefix || entries.some(isShown)) return null;
  const name = childOf(prefix, selected, separators);
  const isPrefix = separators.includes(name.at(-1)!);
  return { name, isKey: !isPrefix, isPrefix };
}

interface ItemProps extends BranchProps {
  readonly entry: TreeEntry;
  /** True if there is nothing beside it, so that it is open at first. */
  readonly isOnly: boolean;
}

/** Shows an entry from another page, if it exists. The address may name any key. */
function FarItem(props: ItemProps) {
  const { name, isPrefix } = props.entry;
  const first = useTree(name).data?.entries[0];
  const exists = isPrefix ? first !== undefined : first?.name === name && first.isKey;
  return exists ? <Item {...props} /> : null;
}

function Item({ entry, isOnly, ...branch }: ItemProps) {
  const { name, isPrefix, count, bytes } = entry;
  const { selected, prefix, level } = branch;
  const [isOpenByUser, setIsOpen] = useState<boolean | null>(null);
  // A user with a part of the keys may find a prefix below itself.
  const isOpenAtFirst = name !== prefix && (isOnly || selected.startsWith(name));
  const isOpen = isPrefix && (isOpenByUser ?? isOpenAtFirst);
  const isSelected = selected === name;
  const element = useRef<HTMLAnchorElement>(null);
  const reveal = (link: HTMLElement) => isSelected && link.scrollIntoView({ block: "nearest" });
  useElementEffect(element, reveal, [isSelected]);
  const href = isPrefix ? prefixAddress(name) : keyAddress(name);
  const choose = (event: Event) => {
    const { ctrlKey, metaKey, shiftKey } = event as MouseEvent;
    if (ctrlKey || metaKey || shiftKey) return;
    event.preventDefault();
    const isChevron = (event.target as Element).closest(".chevron") !== null;
    if (isPrefix) setIsOpen(isChevron || isSelected ? !isOpen : true);
    if (!isChevron) goTo(href);
  };
  return (
    <>
      <a
        ref={element}
        role="treeitem"
        class="item"
        href={href}
        style={{ paddingLeft: level * 14 }}
        aria-level={level}
        aria-selected={String(isSelected)}
        aria-expanded={isPrefix ? String(isOpen) : undefined}
        tabIndex={isSelected || (selected === "" && level === 1) ? 0 : -1}
        onClick={choose}
      >
        <span class="chevron">{isPrefix && <Icon name={isOpen ? "open" : "closed"} />}</span>
        <NameText name={name.slice(prefix.length) || name} />
        <small>
          {isPrefix ? count && countText(count) : bytes !== undefined && byteSizeText(bytes)}
        </small>
      </a>
      {isOpen && <Branch {...branch} prefix={name} level={level + 1} />}
    </>
  );
}
