/** Shows what a deletion removes. Deleted keys can be restored while the history lasts. */
import { Command } from "../parts/command.tsx";
import { keyAddress, NameText, prefixAddress } from "../parts/key-link.tsx";
import { WriteDialog } from "../parts/write-dialog.tsx";
import { goTo } from "../state/address.ts";
import { deleteCommand, undeleteCommand } from "../state/commands.ts";
import type { KeyName } from "../state/key-name.ts";
import { readTree } from "../state/keys.ts";
import { isLockKey, locksBelow } from "../state/locks.ts";
import { KEYS_MAX } from "../state/past.ts";
import { useSeparators } from "../state/separators.ts";
import { deleteKey, deletePrefix } from "../state/writes.ts";
import { countOf, countText, expiryText } from "../text/format.ts";
import { FoldedText } from "./folded-text.tsx";
import { Hidden } from "./secret.tsx";
import { EstimateNote, sizeText } from "./tree-size.tsx";
import { isSecret, readValue } from "./value-of.ts";

const SHOWN_MAX = 10;
const WAY_BACK = "You can restore deleted keys from the history until it is compacted.";
const WAY_BACK_BESIDE_LOCKS = "You can restore any other keys until the history is compacted.";
const WAY_BACK_BY_COMMAND =
  `This page cannot restore more than ${countOf(KEYS_MAX, "key")}. ` +
  "Until the history is compacted, this command lists them, and restores them with --yes:";
const LOCK_EFFECT =
  "If a holder's key is deleted, the next client acquires the lock while the holder may still be working. " +
  "A waiter loses its place. The keys of locks cannot be restored.";

interface DeletionProps {
  readonly name: KeyName;
  readonly onClose: () => void;
}

export function KeyDeletion({ name, onClose }: DeletionProps) {
  return (
    <WriteDialog
      title="Delete a key"
      action="Delete"
      isDeletion
      read={() => readValue(name, {})}
      write={async (seen) => goTo(keyAddress(name, { revision: `${await deleteKey(name, seen)}` }))}
      onClose={onClose}
    >
      {(value) => (
        <>
          <p>
            <NameText name={name} /> has this value at revision {countText(value.revision)}, and{" "}
            {expiryText(value)}.
          </p>
          <Hidden isSecret={isSecret(name, value)}>
            <div class="value-box">
              <FoldedText text={value.text} form={value.type} />
            </div>
          </Hidden>
          {isLockKey(name, value) ? (
            <p class="caution">This key belongs to a lock. {LOCK_EFFECT}</p>
          ) : (
            <p class="note">{WAY_BACK}</p>
          )}
        </>
      )}
    </WriteDialog>
  );
}

export function PrefixDeletion({ name: prefix, onClose }: DeletionProps) {
  const separators = useSeparators();
  const read = async () => {
    const { revision, ...page } = await readTree(prefix, separators, undefined);
    if (revision !== undefined) return { ...page, revision, locks: await locksBelow(prefix) };
    throw new Error("You can read only some of these keys, so this page cannot show them all.");
  };
  return (
    <WriteDialog
      title="Delete all keys under a prefix"
      action="Delete"
      isDeletion
      read={read}
      afterConflict={
        <Command
          purpose="If the keys keep changing, this command deletes them regardless of their current state:"
          text={deleteCommand(prefix)}
        />
      }
      write={async ({ revision }) =>
        goTo(prefixAddress(prefix, { revision: `${await deletePrefix(prefix, revision)}` }))
      }
      onClose={onClose}
    >
      {({ total, entries, next, bytes, isEstimate, revision, locks }) => (
        <>
          <p>
            <strong>{countOf(total, "key")}</strong>
            {next === undefined && `, ${sizeText({ bytes, isEstimate })}`}, under{" "}
            <NameText name={prefix} /> at revision {countText(revision)}
          </p>
          {next === undefined && isEstimate && <EstimateNote />}
          <ul>
            {entries.slice(0, SHOWN_MAX).map(({ name, isPrefix, count }) => (
              <li key={name}>
                <NameText name={name.slice(prefix.length) || name} />{" "}
                {isPrefix && countOf(count!, "key")}
              </li>
            ))}
            {(entries.length > SHOWN_MAX || next !== undefined) && <li>and more</li>}
          </ul>
          {locks.length > 0 && (
            <p class="caution">
              This deletes keys of the lock <NameText name={locks[0]!} />
              {locks.length > 1 && " and of other locks"}. {LOCK_EFFECT}
            </p>
          )}
          {total > KEYS_MAX ? (
            <Command purpose={WAY_BACK_BY_COMMAND} text={undeleteCommand(prefix, revision)} />
          ) : (
            <p class="note">{locks.length > 0 ? WAY_BACK_BESIDE_LOCKS : WAY_BACK}</p>
          )}
        </>
      )}
    </WriteDialog>
  );
}
