import { useState } from "hono/jsx/dom";
import { byteSizeText } from "../../../base/byte-size.ts";
import { type StoredRecord, scan } from "../../../transfer/index.ts";
import { keyAddress, NameText } from "../parts/key-link.tsx";
import { List } from "../parts/paged-list.tsx";
import { WriteDialog } from "../parts/write-dialog.tsx";
import { goTo } from "../state/address.ts";
import {
  bytesOfName,
  exactText,
  type KeyName,
  nameOfBytes,
  textOfName,
} from "../state/key-name.ts";
import type { ChangeSince } from "../state/past.ts";
import { countOf, countText, expiryText } from "../text/format.ts";
import { memberStore } from "../transfer/member-store.ts";
import { putKeysBack } from "../transfer/put-back.ts";
import { type KeyRestore, planKeyRestore, restoreKey } from "../transfer/restore-key.ts";
import { useAbort } from "../transfer/use-abort.ts";
import { Changes } from "./changes.tsx";
import { Hidden } from "./secret.tsx";
import { isSecret } from "./value-of.ts";

interface RestoreDialogProps {
  readonly name: KeyName;
  readonly revision: number;
  readonly onClose: () => void;
}

/** Shows which value a restore writes, which one it replaces, and when the key then expires. */
export function RestoreDialog({ name, revision, onClose }: RestoreDialogProps) {
  const [wantsExpiry, setWantsExpiry] = useState(true);
  const newSignal = useAbort();
  const write = async (plan: KeyRestore) => {
    await restoreKey(name, plan, wantsExpiry && !plan.hasExpired, newSignal());
    goTo(keyAddress(name));
  };
  const choice = (withExpiry: boolean, label: string) => (
    <label class="check">
      <input
        type="radio"
        name="expiry"
        checked={wantsExpiry === withExpiry}
        onChange={() => setWantsExpiry(withExpiry)}
      />
      {label}
    </label>
  );
  return (
    <WriteDialog
      title="Restore an earlier value"
      action="Restore"
      read={() => planKeyRestore(name, revision, newSignal())}
      write={write}
      onClose={onClose}
    >
      {({ before, now, hasExpired }) => (
        <>
          <p>
            <NameText name={name} /> gets the value of{" "}
            <strong>revision {countText(before.revision)}</strong>
            {now === undefined
              ? ". The key does not exist now."
              : `, which replaces revision ${countText(now.revision)}.`}
          </p>
          <Difference name={name} before={before} now={now} />
          {hasExpired || expiryOf(before) === expiryOf(now) ? (
            <p class={hasExpired ? "caution" : undefined}>
              {hasExpired && "That version has expired, so only its value is restored. "}
              Afterwards, the key {expiryOf(now)}.
            </p>
          ) : (
            <div>
              {choice(true, `The value and its expiry: the key ${expiryOf(before)}.`)}
              {choice(false, `Only the value: the key ${expiryOf(now)}.`)}
            </div>
          )}
        </>
      )}
    </WriteDialog>
  );
}

interface PrefixRestoreDialogProps extends Omit<RestoreDialogProps, "name"> {
  readonly prefix: KeyName;
  /** The keys to restore, with the revisions that the user has seen. */
  readonly lost: readonly ChangeSince[];
}

/** Confirms the restore of listed keys, and names those that will expire. */
export function PrefixRestoreDialog({ prefix, revision, lost, onClose }: PrefixRestoreDialogProps) {
  const newSignal = useAbort();
  const readExpiring = async () => {
    const signal = newSignal();
    const names = new Set(lost.map(({ name }) => name));
    const selection = { key: bytesOfName(prefix), isPrefix: true };
    const expiring: { name: KeyName; expiry: string }[] = [];
    for await (const { records } of scan(memberStore(signal), selection, { revision })) {
      signal.throwIfAborted();
      for (const record of records.filter(({ lease }) => lease !== undefined)) {
        const name = nameOfBytes(record.key);
        if (names.has(name)) expiring.push({ name, expiry: expiryOf(record) });
      }
    }
    return expiring;
  };
  return (
    <WriteDialog
      title="Restore earlier values"
      action="Restore"
      read={readExpiring}
      write={async () => void putKeysBack(prefix, revision, lost)}
      onClose={onClose}
    >
      {(expiring) => (
        <>
          <p>
            This restores the value and the expiry that {countOf(lost.length, "listed key")} had at{" "}
            <strong>revision {countText(revision)}</strong>. Keys that were written after they were
            listed are skipped, and so are expired keys, locks and registrations.
          </p>
          <List
            noun="expiring key"
            rows={expiring}
            columns={[
              { name: "Key", cell: ({ name }) => <NameText name={name} /> },
              { name: "Afterwards", cell: ({ expiry }) => expiry },
            ]}
            textOf={({ name }) => textOfName(name)}
            empty="None of them will expire."
            pageRows={8}
          />
        </>
      )}
    </WriteDialog>
  );
}

function expiryOf(record: StoredRecord | undefined): string {
  const expiresAt = record?.expiry && new Date(record.expiry.deadlineMs).toISOString();
  return expiryText({ lease: record?.lease, expiresAt });
}

function Difference({ name, before, now }: Omit<KeyRestore, "hasExpired"> & { name: KeyName }) {
  const [written, replaced] = [exactText(before.value), now ? exactText(now.value) : ""];
  if (written === null || replaced === null) {
    return (
      <p class="note">
        A value is binary. The restored one has {byteSizeText(before.value.length)}.
      </p>
    );
  }
  return (
    <Hidden isSecret={[written, replaced].some((text) => isSecret(name, { text }))}>
      <Changes before={replaced} after={written} />
    </Hidden>
  );
}
